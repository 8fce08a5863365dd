//! Verifies and formats the annex of a receipt, which states which recipients have acknowledged the erasure.
//! The JSON is a stable interface: fields may be added, but never changed.

use std::path::{Path, PathBuf};

use eunoe_evidence::{Annex, AnnexRecipient, Delivery, Logged, Policy, Receipt};
use serde_json::{Value, json};

use crate::saved;
use crate::text::{hex, printable, spelling, time};
use crate::unproved::Unproved;

/// Parses an annex without verifying it.
pub fn parse(bytes: &[u8]) -> Result<Logged<Annex>, Unproved> {
    Logged::parse(bytes).map_err(|error| Unproved::new("annex", error))
}

/// Verifies that the saved annex in `file` belongs to the receipt and is in a log that the policy accepts.
pub(crate) fn verify(
    file: &Path,
    saved: &[u8],
    receipt: &Receipt,
    policy: &Policy,
) -> Result<AnnexReport, Unproved> {
    let invalid = |problem: String| Unproved::new("annex", format!("{}: {problem}", file.display()));
    let logged = parse(&saved::document(saved))?;
    logged
        .verify(policy)
        .map_err(|error| invalid(error.to_string()))?;
    if !logged.statement.belongs_to(receipt) {
        let other = hex(&logged.statement.erasure);
        let own = hex(&receipt.facts().request);
        return Err(invalid(format!("it is about erasure {other}, not {own}")));
    }
    Ok(AnnexReport {
        annex: logged.statement,
        file: Some(file.to_owned()),
    })
}

/// Requires an annex in which no recipient is pending.
pub(crate) fn require_complete(report: Option<&AnnexReport>) -> Result<(), Unproved> {
    let problem = match report {
        // A missing annex may have been withheld, so it does not show that every recipient has acknowledged.
        None => "there is none next to the receipt; `eunoe erasure annex` saves it if any recipient is \
                 notified"
            .to_owned(),
        Some(report) if report.annex.is_complete() => return Ok(()),
        Some(report) => format!("recipients are pending: {}", report.pending()),
    };
    Err(Unproved::new("annex", problem))
}

/// An annex, and the file that contains it if there is one.
pub struct AnnexReport {
    /// What the annex states.
    pub annex: Annex,
    /// Where it is saved.
    pub file: Option<PathBuf>,
}

impl AnnexReport {
    /// Formats the value of the key `annex`.
    pub fn json(&self) -> Value {
        let mut json = json!({
            "complete": self.annex.is_complete(),
            "recipients": Value::from_iter(self.annex.recipients.iter().map(recipient_json)),
        });
        if let Some(file) = &self.file {
            json["file"] = file.display().to_string().into();
        }
        json
    }

    /// Formats a summary, a line for each recipient, and what the annex does not prove.
    pub fn text(&self) -> String {
        let file = self.file.as_ref().map(|file| format!(" {}", file.display()));
        let state = match self.annex.is_complete() {
            true => "complete".to_owned(),
            false => format!("incomplete, pending: {}", self.pending()),
        };
        let mut lines = vec![format!("annex{}: {state}", file.unwrap_or_default())];
        lines.extend(self.annex.recipients.iter().map(recipient_text));
        lines.push("the annex does not prove that a recipient deleted anything".to_owned());
        Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n")
    }

    /// Lists the recipients whose notification is neither acknowledged nor waived.
    pub fn pending(&self) -> String {
        let recipients = self.annex.recipients.iter();
        let pending = recipients.filter(|recipient| recipient.delivery == Delivery::Pending);
        Vec::from_iter(pending.map(|recipient| recipient.name.as_str())).join(", ")
    }
}

fn recipient_json(recipient: &AnnexRecipient) -> Value {
    let name = &recipient.name;
    let state = recipient.delivery.name();
    match &recipient.delivery {
        Delivery::Pending => json!({"name": name, "state": state}),
        Delivery::Acknowledged { by, time_ms } => {
            json!({"name": name, "state": state, "by": by, "at_ms": time_ms})
        }
        Delivery::Waived { ground, time_ms } => {
            json!({"name": name, "state": state, "ground": ground, "at_ms": time_ms})
        }
    }
}

fn recipient_text(recipient: &AnnexRecipient) -> String {
    let state = match &recipient.delivery {
        Delivery::Pending => "pending".to_owned(),
        Delivery::Acknowledged { by, time_ms } => format!("acknowledged by role {by} at {}", time(*time_ms)),
        Delivery::Waived { ground, time_ms } => {
            format!("waived as {} at {}", spelling(ground), time(*time_ms))
        }
    };
    format!("  {}: {state}", recipient.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_recipient_is_reported_with_its_state() {
        let acknowledged = Delivery::Acknowledged {
            by: "platform".to_owned(),
            time_ms: 2_500,
        };
        let waived = Delivery::Waived {
            ground: "NOT_DISCLOSED".to_owned(),
            time_ms: 3_000,
        };
        let recipients = [
            ("crm", acknowledged),
            ("ads", waived),
            ("mail", Delivery::Pending),
        ];
        let recipients = recipients.map(|(name, delivery)| AnnexRecipient {
            name: name.to_owned(),
            delivery,
        });
        let report = AnnexReport {
            annex: Annex {
                erasure: [0; 16],
                recipients: recipients.to_vec(),
                salt: Vec::new(),
            },
            file: Some("anna.receipt.annex".into()),
        };
        assert_eq!(
            report.json(),
            json!({"file": "anna.receipt.annex", "complete": false, "recipients": [
                {"name": "crm", "state": "ACKNOWLEDGED", "by": "platform", "at_ms": 2500},
                {"name": "ads", "state": "WAIVED", "ground": "NOT_DISCLOSED", "at_ms": 3000},
                {"name": "mail", "state": "PENDING"},
            ]})
        );
        assert_eq!(
            Vec::from_iter(report.text().lines()),
            [
                "annex anna.receipt.annex: incomplete, pending: mail",
                "  crm: acknowledged by role platform at 1970-01-01T00:00:02Z",
                "  ads: waived as not-disclosed at 1970-01-01T00:00:03Z",
                "  mail: pending",
                "the annex does not prove that a recipient deleted anything",
            ]
        );
    }
}
