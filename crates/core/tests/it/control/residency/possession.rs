//! Sampled rows with which nodes prove that they hold the data.

use eunoe_core::{Row, control};
use eunoe_types::Kid;

use crate::control::group::{Group, TENANT, row};

fn sampled(group: &Group, draws: &[[u8; 16]]) -> Vec<Row> {
    control::drawn_rows(&group.rows, draws).expect("reads")
}

fn held(group: &Group, keys: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    control::held_rows(&group.rows, keys).expect("reads")
}

#[test]
fn rows_sampled_by_one_node_are_held_by_another() {
    let mut group = Group::with_subjects(0);
    assert!(sampled(&group, &[[1; 16]]).is_empty());
    for (number, page) in [(1, 0), (2, 1), (3, 2)] {
        let rows = vec![row(2, page, 0, b"a sealed record"), row(1, page, 0, b"a name")];
        group.create(Kid([number; 16]), Some(TENANT), rows);
    }
    let draws: Vec<[u8; 16]> = (0..=255).map(|byte| [byte; 16]).collect();
    let rows = sampled(&group, &draws);
    assert_eq!(rows.len(), draws.len());
    let (mut keys, values): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
    assert!(values.iter().all(|value| value == b"a sealed record"));
    assert_eq!(held(&group, &keys), Some(values));

    let sample_count = keys.len();
    keys.sort_unstable();
    keys.dedup();
    assert!(
        sample_count > keys.len() && keys.len() == 3,
        "every row is sampled at least once"
    );
    // Nothing is returned for a missing row, or for a row that is not part of a key tree.
    for other in [&b"\x23nothing"[..], b"\x20"] {
        assert_eq!(held(&group, &[other.to_vec()]), None);
    }
}
