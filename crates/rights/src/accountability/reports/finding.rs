//! Collects the findings of checks.

use eunoe_proto::accountability::{Finding, Severity};

/// The findings of one check.
pub struct Check {
    name: &'static str,
    article: &'static str,
    findings: Vec<Finding>,
}

impl Check {
    /// Starts a check. The article is empty unless it concerns the GDPR.
    pub fn new(name: &'static str, article: &'static str) -> Self {
        Self {
            name,
            article,
            findings: Vec::new(),
        }
    }

    /// Adds a finding.
    pub fn add(&mut self, severity: Severity, message: impl Into<String>, fix: &str) {
        self.findings.push(Finding {
            check: self.name.to_owned(),
            severity: severity.into(),
            message: message.into(),
            fix: fix.to_owned(),
            article: self.article.to_owned(),
        });
    }

    /// Adds something that needs attention.
    pub fn warn(&mut self, message: impl Into<String>, fix: &str) {
        self.add(Severity::Warning, message, fix);
    }

    /// Adds a failure.
    pub fn fail(&mut self, message: impl Into<String>, fix: &str) {
        self.add(Severity::Failure, message, fix);
    }

    /// Returns the findings, or this message if there is none.
    pub fn or_passed(mut self, message: impl Into<String>) -> Vec<Finding> {
        if self.findings.is_empty() {
            self.add(Severity::Ok, message, "");
        }
        self.findings
    }
}
