//! Command failures and their exit codes: 1 for a failed check or a runtime error, 2 for a usage
//! error.

use std::process::ExitCode;

use node_app::NodeError;
use schema_types::error_code::ErrorCode;

/// The reason why a command failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The command line was invalid.
    Usage {
        /// The stable error code, if there is one.
        code: Option<ErrorCode>,
        /// The message for the user.
        message: String,
    },
    /// An operation failed at run time.
    Failed {
        /// The stable error code, if there is one.
        code: Option<String>,
        /// The message for the user.
        message: String,
    },
    /// A check failed. The details have already been printed.
    Checked,
}

impl Failure {
    /// Creates a usage error without an error code.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::Usage { code: None, message: message.into() }
    }

    /// Creates a runtime failure without an error code.
    pub fn failed(message: impl Into<String>) -> Self {
        Self::Failed { code: None, message: message.into() }
    }

    /// Returns the error line to print, or `None` if the failure has already been reported.
    pub fn line(&self) -> Option<String> {
        let coded = |code: &str, message: &str| format!("{code}: {message} ({})", hint(code));
        match self {
            Self::Usage { code: Some(code), message } => Some(coded(code.as_str(), message)),
            Self::Failed { code: Some(code), message } => Some(coded(code, message)),
            Self::Usage { code: None, message } | Self::Failed { code: None, message } => {
                Some(format!("error: {message}"))
            }
            Self::Checked => None,
        }
    }

    /// Returns the exit code: 2 for a usage error, otherwise 1.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Self::Usage { .. } => ExitCode::from(2),
            Self::Failed { .. } | Self::Checked => ExitCode::from(1),
        }
    }
}

/// Returns a hint that points to the documentation of an error code.
pub fn hint(code: &str) -> String {
    format!("run `medulla explain {code}` for help")
}

impl From<NodeError> for Failure {
    fn from(error: NodeError) -> Self {
        let code = error.code();
        Self::Failed { code: Some(code.as_str().to_owned()), message: error.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_with_a_code_point_to_its_documentation() {
        let failure = Failure::from(NodeError::AddressInUse { address: "127.0.0.1:1".to_owned() });
        let line = failure.line().unwrap();
        assert_eq!(
            line,
            "MED-NODE-006: address 127.0.0.1:1 is in use (run `medulla explain MED-NODE-006` for \
             help)"
        );
        assert_eq!(Failure::Checked.line(), None);
        assert_eq!(Failure::usage("no").line().unwrap(), "error: no");
    }
}
