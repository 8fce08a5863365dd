//! Verifies a receipt against the console's own verification policy.

use eunoe_cli_common::annex;
use eunoe_cli_common::encoding::hex;
use eunoe_client::erasure_types::GetReceiptResponse;
use eunoe_evidence::{AnnexRecipient, VaultClass};
use eunoe_verifier::receipt::{ReceiptChecks, VerifiedReceipt};
use eunoe_verifier::saved;

use crate::problem::Problem;
use crate::visit::{Console, Ticket};

/// The verdict on a receipt.
pub(crate) enum Checked {
    /// The console has no policy.
    Unchecked,
    Valid,
    /// It is valid, and shows a vault of the class test.
    TestVault,
    /// It is valid only if an operator's evidence is.
    OnEvidence,
    Invalid(String),
}

/// Verifies that a receipt is valid, is for the erasure with this id, and is opened by its ticket if there is one.
pub(crate) fn check(
    console: &Console,
    id: &str,
    issued: &GetReceiptResponse,
    ticket: Option<&Ticket>,
) -> Checked {
    let Some(policy) = &console.policy else {
        return Checked::Unchecked;
    };
    let verified = ticket
        .map(|it| saved::ticket(it.text.as_bytes()))
        .transpose()
        .and_then(|ticket| {
            let annex = (!issued.annex.is_empty()).then(|| ("annex".as_ref(), issued.annex.as_bytes()));
            VerifiedReceipt::of(
                issued.receipt.as_bytes(),
                policy,
                ReceiptChecks {
                    ticket,
                    annex,
                    ..ReceiptChecks::default()
                },
            )
        });
    match verified.map(|it| it.verdict) {
        Err(unproved) => Checked::Invalid(format!("{}: {}", unproved.clause, unproved.problem)),
        Ok(verdict) if hex(&verdict.facts.request) != id => {
            Checked::Invalid("the receipt is for another erasure".to_owned())
        }
        Ok(verdict) if !verdict.decommissioned.is_empty() => Checked::OnEvidence,
        Ok(verdict) if verdict.facts.strength == VaultClass::Test => Checked::TestVault,
        Ok(_) => Checked::Valid,
    }
}

/// Returns the recipients that are notified of an erasure.
pub(crate) fn recipients(issued: &GetReceiptResponse) -> Result<Vec<AnnexRecipient>, Problem> {
    Ok(match issued.annex.is_empty() {
        true => Vec::new(),
        false => annex::parse(issued.annex.as_bytes())?.statement.recipients,
    })
}
