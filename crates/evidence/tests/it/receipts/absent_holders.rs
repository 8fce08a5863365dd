//! A receipt lists assumption A11 exactly if it has an entry about absent holders.

use eunoe_evidence::{ASSUMPTIONS, Grade, Receipt, ReceiptError};

use super::{assembled, verdict};
use crate::log_fixture::{LogFixture, aborted, holders_absent};

/// Node 3 was away during an attempt that preceded the erasing switch.
fn with_absence() -> LogFixture {
    LogFixture::at_threshold()
        .before("erased", aborted(1, "[1,2,3]", &[1, 2]))
        .before("erased", holders_absent(1, "[3]"))
}

#[test]
fn entry_about_absent_holders_adds_a11_and_changes_no_fact() {
    let with = verdict(&with_absence(), "threshold").unwrap();
    let without = verdict(&LogFixture::at_threshold(), "threshold").unwrap();
    assert_eq!(without.assumptions, ASSUMPTIONS);
    let (added, common) = with.assumptions.split_last().unwrap();
    assert_eq!((added.id, common), ("A11", &ASSUMPTIONS[..]));
    assert_eq!(with.facts.grade, Grade::Threshold);
    assert_eq!(with.facts, without.facts);
    assert_eq!(
        assembled(&with_absence()).unwrap().to_string(),
        with_absence().receipt("threshold")
    );
}

#[test]
fn receipt_that_wrongly_omits_or_states_a11_is_refused() {
    for (fixture, from, to) in [
        (with_absence(), r#","A11"]"#, "]"),
        (with_absence(), r#""A11""#, r#""A12""#),
        (LogFixture::at_threshold(), r#""A10"]"#, r#""A10","A11"]"#),
    ] {
        let wrong = fixture.receipt("threshold").replacen(from, to, 1);
        assert_eq!(
            Receipt::parse(wrong.as_bytes()),
            Err(ReceiptError::Field("assumptions")),
            "{from}"
        );
    }
}
