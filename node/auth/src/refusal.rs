//! Why a login or a request is refused. Gives no hint that would help an attacker.

use schema_types::error_code::ErrorCode;

use crate::token::ASSERTION_SECONDS_MAX;

/// Why authentication failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Name, password or code is wrong, or the name has to wait.
    #[error("name, password or code is not accepted")]
    Login,
    /// There is no proof of who asks.
    #[error("a bearer token or a client certificate is needed")]
    Missing,
    /// The token is malformed, not signed by a trusted key, or issued for another audience.
    #[error("the token is not accepted")]
    Token,
    /// The token's time is over.
    #[error("the token has expired")]
    Expired,
    /// A correctly signed client assertion expires too late.
    #[error("a client assertion must expire within {} seconds", ASSERTION_SECONDS_MAX)]
    Lifetime,
    /// The session was ended.
    #[error("the session was ended")]
    Revoked,
    /// The provider assigned roles, but none of them is known here.
    #[error("no policy speaks of any role in the token")]
    Roles,
    /// The organisation is not served.
    #[error("the organisation is not served at present")]
    Suspended,
}

impl Refusal {
    /// The code that users see.
    #[must_use]
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::Login => ErrorCode::LoginRefused,
            Self::Roles => ErrorCode::AccessDenied,
            Self::Missing
            | Self::Token
            | Self::Expired
            | Self::Lifetime
            | Self::Revoked
            | Self::Suspended => ErrorCode::NotAuthenticated,
        }
    }
}
