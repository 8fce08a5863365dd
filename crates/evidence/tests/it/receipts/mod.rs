//! A receipt proves one erasure under one policy, and is invalid if it is modified or incomplete.

pub(crate) mod destruction;
mod encoding;
mod facts;
mod incarnations;
mod proofs;
mod purge;
mod requester;

use eunoe_evidence::{AssembleError, Clause, Failed, Kept, Receipt, Ticket, Verdict, verify};

use crate::log_fixture::{ORIGIN, REQUEST, Story, policy};

fn with(ticket: &Ticket) -> Kept<'_> {
    Kept {
        ticket: Some(ticket),
        nonce: None,
    }
}

fn verdict(story: &Story, grade: &str) -> Result<Verdict, Failed> {
    let text = story.receipt(grade);
    let receipt = Receipt::parse(text.as_bytes()).unwrap();
    assert_eq!(receipt.to_string(), text);
    verify(&receipt, &policy(), Kept::default())
}

fn assembled(story: &Story) -> Result<Receipt, AssembleError> {
    let entries = story.entries(&story.signed(&["n1", "n3", "w"]));
    Receipt::assemble(ORIGIN, *policy().sha256(), REQUEST, entries)
}

/// Returns the clause that the fixture fails. It must be the same for an auditor verifying the receipt and a
/// server assembling it.
fn refused(story: &Story) -> Clause {
    let failed = verdict(story, "threshold").unwrap_err();
    assert_eq!(assembled(story), Err(AssembleError::Failed(failed.clone())));
    assert!(!failed.to_string().is_empty());
    failed.clause()
}
