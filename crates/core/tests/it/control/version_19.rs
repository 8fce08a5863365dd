//! What depends on cluster version 19 outside `apply`.

use eunoe_core::control::{self, Command};

use crate::control::group::{Group, TENANT};

#[test]
fn an_older_tenant_keeps_its_references_and_positions_wait_for_all_nodes() {
    let mut group = Group::with_subjects(1);
    group.propose(&Command::RaiseVersion(18));
    assert!(control::realm_for_positions(&group.rows).unwrap().is_none());
    group.propose(&Command::RaiseVersion(19));
    assert!(control::realm_for_positions(&group.rows).unwrap().is_some());
    assert!(!control::is_canonical_from_start(&group.rows, &TENANT).unwrap());
}
