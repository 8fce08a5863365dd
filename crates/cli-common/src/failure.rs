//! Command failures, each reported as one line and an exit code: 1 failure, 2 usage error, 3 verification
//! failed, 4 valid only on an operator's evidence. A closed standard output gives 141 and no line.

use std::fmt::Display;
use std::path::Path;

use eunoe_client::{ClientError, ErrorCode, Outcome};
use eunoe_verifier::Unproved;
use serde_json::{Value, json};

use crate::output::{Output, json_line, printable_lines};

/// The reason why a command failed. It never contains message content.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The arguments or the context are invalid.
    #[error("{0}")]
    Usage(String),
    /// A local operation on a file, process or port failed.
    #[error("{0}")]
    Local(String),
    /// A line of an import file was rejected.
    #[error("{}line {line}: {field}: {problem}", .file.map(|file| format!("{file}: ")).unwrap_or_default())]
    Line {
        /// The file's name, if the import reads a directory or an archive.
        file: Option<&'static str>,
        /// The line number, starting at 1.
        line: u64,
        /// The field, including the turn that contains it.
        field: String,
        /// What is wrong with the field.
        problem: String,
    },
    /// A key of a policy file was rejected.
    #[error("{file}: line {line}: {key}: {problem}")]
    Key {
        /// The file's path.
        file: String,
        /// The line number, starting at 1.
        line: usize,
        /// The key, preceded by the name of its table.
        key: String,
        /// What is wrong with the key or its value.
        problem: String,
    },
    /// Verification failed.
    #[error("not valid: {clause}: {problem}")]
    Unproved {
        /// The check that failed.
        clause: &'static str,
        /// Why it failed.
        problem: String,
    },
    /// A monitor has alarms that are not acknowledged.
    #[error("not valid: alarm: {message}")]
    Alarms {
        /// The alarms as text, one per line.
        message: String,
        /// The alarms as JSON objects.
        alarms: Vec<Value>,
    },
    /// A receipt is valid only if the operator's evidence is trusted. The verdict has already been printed.
    #[error("the receipt relies on an operator's evidence for nodes that gave no attestation")]
    OnEvidence,
    /// The reader of standard output has exited, as `head` does.
    #[error("standard output is closed")]
    OutputClosed,
    /// The cluster rejected the call or was unreachable. `prefix` adds context where that helps.
    #[error("{prefix}{}", describe(.error))]
    Client {
        /// For example `line 7: `. May be empty.
        prefix: String,
        /// The SDK's error.
        error: ClientError,
    },
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        Self::Client {
            prefix: String::new(),
            error,
        }
    }
}

impl From<Unproved> for Failure {
    fn from(Unproved { clause, problem }: Unproved) -> Self {
        Self::Unproved { clause, problem }
    }
}

impl Failure {
    /// Creates a failure of the arguments or the context.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::Usage(message.into())
    }

    /// Creates a failure of a local operation.
    pub fn local(message: impl Into<String>) -> Self {
        Self::Local(message.into())
    }

    /// Creates a "cannot {what}" failure. `what` is a verb and its object.
    pub fn io(what: &str, error: &dyn Display) -> Self {
        Self::Local(format!("cannot {what}: {error}"))
    }

    /// Creates a failure for a file operation, which `verb` names.
    pub fn file(verb: &str, path: &Path, error: &dyn Display) -> Self {
        Self::Local(format!("cannot {verb} {}: {error}", path.display()))
    }

    /// Returns the process exit code.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => 2,
            Self::Unproved { .. } | Self::Alarms { .. } => 3,
            Self::OnEvidence => 4,
            // What a shell reports for a process that SIGPIPE ended. The command may be incomplete.
            Self::OutputClosed => 141,
            Self::Local(_) | Self::Line { .. } | Self::Key { .. } | Self::Client { .. } => 1,
        }
    }

    /// Prints the failure as one line on standard error.
    pub fn report(&self, output: Output) {
        if let Some(line) = self.line(output) {
            crate::streams::write_stderr(&line);
        }
    }

    /// Returns the line to report, or `None` if nothing is printed.
    pub(super) fn line(&self, output: Output) -> Option<String> {
        if matches!(self, Self::OutputClosed) {
            return None;
        }
        Some(match output {
            Output::Text => printable_lines(&format!("eunoe: {self}")),
            Output::Json => json_line(&self.to_json()),
        })
    }

    /// Returns an object whose `error` key describes the failure.
    pub fn to_json(&self) -> Value {
        let error = match self {
            Self::Usage(message) => json!({"code": "USAGE", "message": message}),
            Self::Local(message) => json!({"code": "FAILED", "message": message}),
            Self::Line {
                file,
                line,
                field,
                problem,
            } => {
                let mut error =
                    json!({"code": "MALFORMED_LINE", "line": line, "field": field, "message": problem});
                if let Some(file) = file {
                    error["file"] = json!(file);
                }
                error
            }
            Self::Key {
                file,
                line,
                key,
                problem,
            } => {
                json!({"code": "INVALID_FILE", "file": file, "line": line, "key": key, "message": problem})
            }
            Self::Unproved { clause, problem } => {
                json!({"code": "NOT_VALID", "clause": clause, "message": problem})
            }
            Self::Alarms { message, alarms } => {
                json!({"code": "NOT_VALID", "clause": "alarm", "message": message, "alarms": alarms})
            }
            Self::OnEvidence => json!({"code": "ON_EVIDENCE", "message": self.to_string()}),
            Self::OutputClosed => json!({"code": "FAILED", "message": self.to_string()}),
            Self::Client { prefix, error } => json!({
                "code": code_name(error.code),
                "reason": error.reason,
                "field": error.field,
                "message": format!("{prefix}{}{}", error.message(), hint(&error.reason)),
                "outcome": outcome_name(error.outcome),
            }),
        };
        json!({ "error": error })
    }
}

fn describe(error: &ClientError) -> String {
    let field = error
        .field
        .as_ref()
        .map(|field| format!(" ({field})"))
        .unwrap_or_default();
    let outcome = match error.outcome {
        // For a partial outcome, the message already lists the completed work.
        Outcome::NoEffect | Outcome::Partial => "",
        Outcome::Unknown => "; it may or may not have taken effect",
    };
    let code = code_name(error.code);
    let message = error.message();
    let hint = hint(&error.reason);
    match error.reason == code {
        true => format!("{code}{field}: {message}{outcome}"),
        false => format!("{code} {}{field}: {message}{outcome}{hint}", error.reason),
    }
}

/// Returns a suffix that names the command that resolves a rejection, or nothing.
fn hint(reason: &str) -> &'static str {
    match reason {
        "LEGAL_HOLD" => "; see `eunoe hold list` and `eunoe hold release` (role dpo)",
        "RESTORE_UNCONFIRMED" => "; see `eunoe policy show` and `eunoe policy confirm-restore` (role dpo)",
        "TENANT_MOVING" => "; see `eunoe move --help`",
        "NOTICE_NOT_SHOWN" => "; after showing the notice, record that with `eunoe notice shown`",
        "PURPOSE_UNDECLARED" => "; `eunoe policy show` lists the purposes that --purpose accepts",
        _ => "",
    }
}

fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::NoEffect => "no_effect",
        Outcome::Partial => "partial",
        Outcome::Unknown => "unknown",
    }
}

/// Returns the gRPC name of the error class.
fn code_name(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::InvalidArgument => "INVALID_ARGUMENT",
        ErrorCode::Unauthenticated => "UNAUTHENTICATED",
        ErrorCode::PermissionDenied => "PERMISSION_DENIED",
        ErrorCode::NotFound => "NOT_FOUND",
        ErrorCode::AlreadyExists => "ALREADY_EXISTS",
        ErrorCode::FailedPrecondition => "FAILED_PRECONDITION",
        ErrorCode::Aborted => "ABORTED",
        ErrorCode::ResourceExhausted => "RESOURCE_EXHAUSTED",
        ErrorCode::Unavailable => "UNAVAILABLE",
        ErrorCode::DeadlineExceeded => "DEADLINE_EXCEEDED",
        ErrorCode::DataLoss => "DATA_LOSS",
        ErrorCode::Internal => "INTERNAL",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_line_is_named_with_its_field() {
        let failure = Failure::Line {
            file: None,
            line: 7,
            field: "turns[3].from".to_owned(),
            problem: "is neither visitor nor agent".to_owned(),
        };
        assert_eq!(
            failure.to_string(),
            "line 7: turns[3].from: is neither visitor nor agent"
        );
        assert_eq!(failure.exit_code(), 1);
        assert_eq!(
            failure.to_json().to_string(),
            r#"{"error":{"code":"MALFORMED_LINE","field":"turns[3].from","line":7,"message":"is neither visitor nor agent"}}"#
        );
    }

    #[test]
    fn a_legal_hold_is_reported_with_the_commands_that_release_it() {
        use tonic_types::{ErrorDetails, StatusExt as _};

        let details = ErrorDetails::with_error_info("LEGAL_HOLD", "eunoe", std::collections::HashMap::new());
        let status = tonic::Status::with_error_details(tonic::Code::FailedPrecondition, "held", details);
        let line = Failure::from(ClientError::from(status)).to_string();
        assert!(
            line.starts_with("FAILED_PRECONDITION LEGAL_HOLD: held; see `eunoe hold list`"),
            "{line}"
        );
    }

    #[test]
    fn a_usage_error_has_its_own_exit_code() {
        assert_eq!(Failure::usage("--tenant is missing").exit_code(), 2);
        assert_eq!(Failure::local("a port is taken").exit_code(), 1);
    }
}
