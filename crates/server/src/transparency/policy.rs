//! The verification policy that this cluster publishes (C2SP tlog-policy).

use eunoe_cluster::config::AuditConfig;
use eunoe_cluster::signing::attester::{cosigner, origin};
use eunoe_core::control::{GenesisRow, NodeKeys};
use eunoe_evidence::{ATTESTATIONS_ONLY_LINE, SignatureType, VerifierKey};
use eunoe_types::Fault;

/// Builds the policy: the log's key and the required cosigners of a checkpoint, namely a majority of the
/// nodes and the configured quorum of witnesses.
pub(super) fn policy(
    genesis: &GenesisRow,
    log_key: &[u8; 32],
    signers: &[NodeKeys],
    audit: &AuditConfig,
) -> Result<String, Fault> {
    let key = VerifierKey::new(origin(genesis)?, SignatureType::Ed25519, log_key);
    let key = key.map_err(|_| Fault::broken("the transparency log's public key is invalid"))?;
    let mut policy = String::new();
    if audit.own_words_only {
        policy += &format!("{ATTESTATIONS_ONLY_LINE}\n");
    }
    policy += &format!("log {key}\n");
    if signers.is_empty() {
        return Ok(policy + "quorum none\n");
    }
    let mut names = String::new();
    for keys in signers {
        let key = cosigner(genesis.realm, keys)?;
        policy += &format!("witness node-{} {key}\n", keys.node);
        names += &format!(" node-{}", keys.node);
    }
    let majority = signers.len() / 2 + 1;
    policy += &format!("group nodes {majority}{names}\n");
    if audit.witnesses.is_empty() {
        return Ok(policy + "quorum nodes\n");
    }
    let mut names = String::new();
    for (number, witness) in (1..).zip(&audit.witnesses) {
        policy += &format!("witness witness-{number} {} {}\n", witness.key, witness.address);
        names += &format!(" witness-{number}");
    }
    if audit.quorum == 0 {
        return Ok(policy + "quorum nodes\n");
    }
    policy += &format!("group witnesses {}{names}\n", audit.quorum);
    Ok(policy + "group everybody all nodes witnesses\nquorum everybody\n")
}
