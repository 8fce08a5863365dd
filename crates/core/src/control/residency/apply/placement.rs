//! Stores the placement policy at genesis.

use eunoe_types::Fault;

use crate::Txn;
use crate::control::residency::placement::{encode, policy_key};
use crate::control::transparency::event::Event;
use crate::placement::Policy;

/// Stores `policy` as the cluster's placement policy.
pub(crate) fn set_policy(txn: &mut Txn<'_>, policy: Policy) -> Result<(), Fault> {
    txn.put(policy_key(), encode(policy));
    Event::new()
        .text("policy", &policy.to_string())
        .text("t", "eunoe/policy@v1")
        .record_residency(txn)
}
