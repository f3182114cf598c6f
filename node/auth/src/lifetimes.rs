//! The maximum lifetimes of sessions, tokens and client assertions.

/// The maximum lifetime of a client assertion, in seconds. RFC 7523 sets no limit; SMART specifies
/// five minutes.
pub(crate) const ASSERTION_SECONDS_MAX: u64 = 300;

/// The maximum lifetime of a session, in seconds.
pub(crate) const SESSION_SECONDS_MAX: u64 = 12 * 3_600;

/// The time after which a session that is not renewed ends, in seconds (45 CFR 164.312(a)(2)(iii)).
pub const IDLE_SECONDS_MAX: u64 = 900;

/// The lifetime of a system's token in seconds, as SMART specifies. Systems request new tokens
/// automatically.
pub const SYSTEM_SECONDS_MAX: u64 = 300;

/// The maximum lifetime of a break-glass session, in seconds.
pub const EMERGENCY_SECONDS_MAX: u64 = 3_600;
