//! A receipt proves one erasure under one policy, and is invalid if it is modified or incomplete.

mod absent_holders;
pub(crate) mod destruction;
mod encoding;
mod facts;
mod incarnations;
mod proofs;
mod purge;
mod requester;

use eunoe_evidence::{AssembleError, Clause, Failed, Receipt, RequesterProof, Ticket, Verdict, verify};

use crate::log_fixture::{LogFixture, ORIGIN, REQUEST, policy};

fn with_ticket(ticket: &Ticket) -> RequesterProof<'_> {
    RequesterProof {
        ticket: Some(ticket),
        nonce: None,
    }
}

fn verdict(fixture: &LogFixture, grade: &str) -> Result<Verdict, Failed> {
    let text = fixture.receipt(grade);
    let receipt = Receipt::parse(text.as_bytes()).unwrap();
    assert_eq!(receipt.to_string(), text);
    verify(&receipt, &policy(), RequesterProof::default())
}

fn assembled(fixture: &LogFixture) -> Result<Receipt, AssembleError> {
    let entries = fixture.entries(&fixture.signed(&["n1", "n3", "w"]));
    Receipt::assemble(ORIGIN, *policy().sha256(), REQUEST, entries)
}

/// Returns the clause that the fixture fails. It must be the same for an auditor verifying the receipt and a
/// server assembling it.
fn failed_clause(fixture: &LogFixture) -> Clause {
    let failed = verdict(fixture, "threshold").unwrap_err();
    assert_eq!(assembled(fixture), Err(AssembleError::Failed(failed.clone())));
    assert!(!failed.to_string().is_empty());
    failed.clause()
}
