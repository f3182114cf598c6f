//! The reasons for rejecting a login or a request. They reveal nothing that would help an attacker.

use schema_types::error_code::ErrorCode;

use crate::lifetimes::ASSERTION_SECONDS_MAX;

/// The reason that authentication failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The name, password or code is wrong, or the name is temporarily locked out.
    #[error("name, password or code is not accepted")]
    Login,
    /// The request has no credentials.
    #[error("a bearer token or a client certificate is needed")]
    Missing,
    /// The token is malformed, not signed by a trusted key, or issued for another audience.
    #[error("the token is not accepted")]
    Token,
    /// The token has expired.
    #[error("the token has expired")]
    Expired,
    /// A correctly signed client assertion expires too late.
    #[error("a client assertion must expire within {} seconds", ASSERTION_SECONDS_MAX)]
    Lifetime,
    /// The session was revoked.
    #[error("the session was ended")]
    Revoked,
    /// The provider assigned roles, but none of them is known here.
    #[error("no policy mentions any of the roles in the token")]
    Roles,
    /// The organisation is suspended.
    #[error("the organisation is not served at present")]
    Suspended,
}

impl Refusal {
    /// Returns the error code that users see.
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
