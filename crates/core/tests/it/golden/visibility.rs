//! Golden bytes of the journal of visibility, and of the purge that lists its conversations.

use eunoe_core::control::Command;
use eunoe_core::data::{self, Operation, Purge};

use crate::control::group::{Group, erasure_id, kid, request};
use crate::support::table::{assert_golden, rows_of};

#[test]
fn a_key_is_listed_once_under_its_last_change() {
    let mut group = Group::with_subjects(1);
    group.propose(&Command::RaiseVersion(18));
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.cancel(erasure_id(0));
    let mut rows = rows_of(&group.rows);
    rows.retain(|(key, _)| key.starts_with("b1") || key.starts_with("b2"));
    let golden = [
        (
            "b141414141414141414141414141414141000000000000000a00000000505050505050505050505050",
            "",
        ),
        ("b200000000505050505050505050505050", "000000000000000a"),
    ];
    assert_golden(&golden, &rows);
}

#[test]
fn a_listed_purge_matches_golden_bytes() {
    let keys = vec![kid(0)];
    let encoded = data::encode_operation(&Operation::ListedPurge(Purge { first: 1, keys }));
    assert_golden(
        &[("purge", "0b010100000000505050505050505050505050")],
        &[("purge".to_owned(), encoded)],
    );
}
