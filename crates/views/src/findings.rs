//! Formats the findings of `eunoe doctor`.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::short;
use eunoe_cli_common::output::printable;
use eunoe_client::ErrorCode;
use eunoe_client::accountability_types::{Finding, Severity};
use serde_json::{Value, json};

use crate::page::terminal::indented;
use crate::page::wording::{capitalized, counted};

const FIX_CONTEXT: &str = "Set --context or EUNOE_CONTEXT to a context file with the cluster's endpoints, \
    its CA and a certificate for the role operator. `eunoe dev` writes one.";

const FIX_CREDENTIALS: &str = "Use a valid certificate or token for the role operator that this cluster \
    trusts. To check a tenant as its DPO, run `eunoe doctor --gdpr --tenant NAME`.";

/// The advice for a cluster that cannot be reached.
pub const FIX_CONNECTION: &str = "Check that the nodes are running, that the context's endpoints are reachable \
    from here, and that its CA and certificates belong to this cluster. Then read the nodes' logs.";

/// Returns the finding for a cluster that could not be asked.
pub fn unchecked(failure: &Failure) -> Finding {
    let code = if let Failure::Client { error, .. } = failure {
        Some(error.code)
    } else {
        None
    };
    let (check, fix) = match code {
        None | Some(ErrorCode::InvalidArgument) => ("context", FIX_CONTEXT),
        Some(ErrorCode::Unauthenticated | ErrorCode::PermissionDenied) => ("credentials", FIX_CREDENTIALS),
        Some(_) => ("connection", FIX_CONNECTION),
    };
    Finding {
        check: check.to_owned(),
        severity: Severity::Failure.into(),
        message: format!("The cluster could not be checked: {failure}"),
        fix: fix.to_owned(),
        article: String::new(),
    }
}

/// Names a finding's check for readers who are not developers.
pub fn check_title(finding: &Finding) -> String {
    match finding.check.as_str() {
        "dpo" | "dpia" => finding.check.to_uppercase(),
        other => capitalized(&other.replace(['-', '_'], " ")),
    }
}

/// Formats a finding as JSON.
pub fn finding_json(finding: &Finding) -> Value {
    json!({
        "check": finding.check,
        "severity": short(finding.severity().as_str_name(), "SEVERITY_"),
        "message": finding.message,
        "fix": finding.fix,
        "article": finding.article,
    })
}

/// Formats a finding for a terminal.
pub fn finding_text(finding: &Finding) -> String {
    let severity = match finding.severity() {
        Severity::Ok => "ok",
        Severity::Warning | Severity::Unspecified => "warning",
        Severity::Failure => "FAIL",
    };
    let mut text = printable(&format!("{severity:7}  {}: {}", finding.check, finding.message));
    if !finding.article.is_empty() {
        text.push_str(&format!(" ({})", printable(&finding.article)));
    }
    if !finding.fix.is_empty() {
        text.push('\n');
        text.push_str(&indented("         fix: ", &finding.fix));
    }
    text
}

/// The number of findings of each severity. An unknown severity counts as a warning.
#[derive(Default)]
pub struct Tally {
    passed: u64,
    warnings: u64,
    failures: u64,
}

impl Tally {
    /// Counts findings.
    pub fn of(findings: &[Finding]) -> Self {
        let mut tally = Self::default();
        for finding in findings {
            match finding.severity() {
                Severity::Ok => tally.passed += 1,
                Severity::Warning | Severity::Unspecified => tally.warnings += 1,
                Severity::Failure => tally.failures += 1,
            }
        }
        tally
    }

    /// Formats the counts in one line.
    pub fn text(&self) -> String {
        let warnings = counted(self.warnings, "warning", "warnings");
        let failures = counted(self.failures, "failure", "failures");
        format!("{} passed, {warnings}, {failures}", self.passed)
    }

    /// Fails if a check failed, or with `is_strict` if one gave a warning.
    pub fn verdict(&self, is_strict: bool) -> Result<(), Failure> {
        if self.failures > 0 {
            Err(Failure::local("at least one check failed"))
        } else if is_strict && self.warnings > 0 {
            Err(Failure::local(
                "at least one check gave a warning, and --strict is set",
            ))
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::ClientError;

    use super::*;

    fn finding(severity: Severity) -> Finding {
        Finding {
            check: "agreements".to_owned(),
            severity: severity.into(),
            message: "a\nok\u{1b}".to_owned(),
            fix: "Add it.".to_owned(),
            article: "Art. 28(3)".to_owned(),
        }
    }

    #[test]
    fn a_finding_is_one_line_with_its_fix_indented() {
        let failed = finding(Severity::Failure);
        assert_eq!(
            finding_text(&failed),
            "FAIL     agreements: a\\nok\\u{1b} (Art. 28(3))\n         fix: Add it."
        );
        assert_eq!(finding_json(&failed)["severity"], "FAILURE");
    }

    #[test]
    fn a_warning_fails_only_a_strict_check() {
        let code = |severity: Severity, is_strict: bool| {
            let verdict = Tally::of(&[finding(Severity::Ok), finding(severity)]).verdict(is_strict);
            verdict.err().map(|failure| failure.exit_code())
        };
        assert_eq!(code(Severity::Ok, true), None);
        assert_eq!(code(Severity::Warning, false), None);
        assert_eq!(code(Severity::Warning, true), Some(1));
        assert_eq!(code(Severity::Failure, false), Some(1));
    }

    #[test]
    fn a_cluster_that_cannot_be_asked_is_a_failure_with_a_fix() {
        let client = |status: tonic::Status| Failure::from(ClientError::from(status));
        for (failure, check) in [
            (Failure::usage("cannot read context.toml"), "context"),
            (client(tonic::Status::permission_denied("no")), "credentials"),
            (client(tonic::Status::unavailable("down")), "connection"),
        ] {
            let found = unchecked(&failure);
            assert_eq!(found.check, check);
            assert!(found.severity() == Severity::Failure && !found.fix.is_empty());
        }
    }
}
