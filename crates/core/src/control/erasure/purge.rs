//! Erased keys, and which nodes' files are purged of their ciphertext (docs/design/erasure.md, rule R13).
//! Purging is housekeeping that reclaims space: an erasure is complete without it.
//!
//! Erased keys get consecutive sequence numbers. Data groups remove the ciphertext in that order, and each
//! node attests the number up to which its files are purged. It does so in two stages. After the first
//! (`clean`), a node may still receive a snapshot from a peer whose files are not purged yet, and pass it on.
//! The second (`settled`) states that the node has installed no snapshot since its last compaction.
//!
//! Second attestations count only within one round. A node starts a new round after it compacts files that it
//! may have received, because it may have sent them to a node that had already attested. If all admitted
//! nodes attest in the same round, their files were all purged at the same moment: when the round had started
//! and the last first attestation was committed. No node can receive the ciphertext after that.

use eunoe_evidence::Statement;
use eunoe_types::{ErasureId, Fault, Kid, NodeId, TimeMs};

use super::row::{ErasureRow, ErasureState, kid_of};
use crate::control::custody::attestation::{NodeAttestation, signature};
use crate::control::query::{admitted, index_of};
use crate::control::scan::range;
use crate::control::transparency::event::Event;
use crate::encoding::{fields, row};
use crate::state_view::decoded;
use crate::{Row, ScanRange, StateView, table};

/// The number of erased keys that a node's files are purged of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PurgeStatusRow {
    /// Purged locally. Peers may still send ciphertext of these keys.
    pub clean: u64,
    /// Purged including transfers in flight, as attested in the current round.
    pub settled: u64,
}

row! { PurgeStatusRow { clean, settled } }

/// A node's attestation that its files are purged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttestPurged {
    /// The node.
    pub node: NodeId,
    /// The attested counts. A key counts as settled only once it is clean on all nodes.
    pub files: PurgeStatusRow,
    /// Time on the node's clock.
    pub time: TimeMs,
    /// The node's signature.
    pub signature: [u8; 64],
}

fields! { AttestPurged { node, files, time, signature } }

impl PurgeStatusRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::PURGE_STATUS, &[&node.0.to_be_bytes()])
    }
}

impl NodeAttestation for AttestPurged {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::Clean
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .number("clean", self.files.clean)
            .number("node", self.node.0)
            .number("settled", self.files.settled);
        event.signed(signature).statement_type(self.statement()).finish()
    }
}

pub(crate) fn erased_seq_key(number: u64) -> Vec<u8> {
    table::key(table::ERASED_SEQ, &[&number.to_be_bytes()])
}

pub(crate) fn unpurged_key(number: u64, erasure: &ErasureId) -> Vec<u8> {
    table::key(table::UNPURGED, &[&number.to_be_bytes(), erasure.as_bytes()])
}

/// Extracts the sequence number from a row key of the erased-key or unpurged table.
pub(super) fn number_of(key: &[u8]) -> Result<u64, Fault> {
    let number = key.get(1..9).and_then(|bytes| bytes.try_into().ok());
    let number = number.map(u64::from_be_bytes);
    number.ok_or_else(|| Fault::broken("the sequence number of an erased key is truncated"))
}

/// Returns the number of erased keys.
pub fn erased_count(view: &dyn StateView) -> Result<u64, Fault> {
    let last = view.scan(&ScanRange {
        from: &[table::ERASED_SEQ],
        to: &table::after_prefix(&[table::ERASED_SEQ]),
        backward: true,
        rows_max: 1,
        bytes_max: usize::MAX,
    })?;
    last.first().map_or(Ok(0), |(key, _)| number_of(key))
}

/// Returns erased keys in sequence order, starting at number `after` + 1.
pub fn erased_keys(view: &dyn StateView, after: u64, rows_max: usize) -> Result<Vec<Kid>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &erased_seq_key(after.saturating_add(1)),
        to: &table::after_prefix(&[table::ERASED_SEQ]),
        backward: false,
        rows_max,
        bytes_max: usize::MAX,
    })?;
    rows.iter().map(|(_, kid)| Ok(kid_of(kid)?)).collect()
}

/// Returns the purge counts that a node has attested.
pub fn files(view: &dyn StateView, node: NodeId) -> Result<PurgeStatusRow, Fault> {
    Ok(decoded(view, &PurgeStatusRow::key(node), PurgeStatusRow::decode)?.unwrap_or_default())
}

pub(crate) fn round_key() -> Vec<u8> {
    table::key(table::PURGE_ROUND, &[])
}

/// Returns the round in which `settled` counts are attested. Always 0 before cluster version 7.
pub fn purge_round(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &round_key(), index_of)?.unwrap_or_default())
}

/// Returns the minimum of the purge counts of all admitted nodes.
pub fn min_purge_status(view: &dyn StateView) -> Result<PurgeStatusRow, Fault> {
    let mut least = PurgeStatusRow {
        clean: u64::MAX,
        settled: u64::MAX,
    };
    for node in admitted(view)? {
        let status = files(view, node)?;
        least.clean = least.clean.min(status.clean);
        least.settled = least.settled.min(status.settled);
    }
    Ok(least)
}

/// Scans up to `rows_max` erasures after `after`, in id order. Returns those marked as purged, and the last
/// id scanned (`None` if there are no more).
pub fn purged_erasures(
    view: &dyn StateView,
    after: Option<&ErasureId>,
    rows_max: usize,
) -> Result<(Vec<ErasureId>, Option<ErasureId>), Fault> {
    let from = match after {
        None => vec![table::ERASURE],
        Some(id) => [&ErasureRow::key(id)[..], &[0]].concat(),
    };
    let rows = view.scan(&ScanRange {
        from: &from,
        to: &table::after_prefix(&[table::ERASURE]),
        backward: false,
        rows_max,
        bytes_max: usize::MAX,
    })?;
    let mut purged = Vec::new();
    let mut last = None;
    for (key, row) in &rows {
        let id = ErasureId(kid_of(key)?.0);
        if ErasureRow::decode(row)?.purged.is_some() {
            purged.push(id);
        }
        last = Some(id);
    }
    Ok((purged, last))
}

/// Returns the first unpurged erasure that has keys beyond the first `erased` erased keys.
fn first_unpurged(view: &dyn StateView, erased: u64) -> Result<Option<Row>, Fault> {
    let from = table::key(table::UNPURGED, &[&erased.saturating_add(1).to_be_bytes()]);
    let to = table::after_prefix(&[table::UNPURGED]);
    Ok(range(view, &from, &to, false, 1)?.pop())
}

/// Whether all erasures of the first `erased` keys are purged. A node admitted later may not have attested
/// this, but it never received their ciphertext.
pub fn is_purged(view: &dyn StateView, erased: u64) -> Result<bool, Fault> {
    match first_unpurged(view, 0)? {
        Some((key, _)) => Ok(number_of(&key)? > erased),
        None => Ok(true),
    }
}

/// Whether an erasure is not marked as purged although all nodes' files are purged of it. One attestation
/// advances a limited number of erasures, and a removed node sends none.
pub fn purge_is_due(view: &dyn StateView) -> Result<bool, Fault> {
    match first_unpurged(view, 0)? {
        Some((key, _)) => Ok(number_of(&key)? <= min_purge_status(view)?.settled),
        None => Ok(false),
    }
}

/// Returns the nodes whose files may still contain an erasure's ciphertext. Empty until the erasure is
/// REKEYED.
pub fn unpurged_nodes(view: &dyn StateView, row: &ErasureRow) -> Result<Vec<NodeId>, Fault> {
    let mut found = Vec::new();
    if row.purged.is_none() && row.last_erased > 0 {
        for node in admitted(view)? {
            if files(view, node)?.settled < row.last_erased {
                found.push(node);
            }
        }
    }
    Ok(found)
}

/// Returns the age in milliseconds of the oldest unpurged ciphertext, counted from its re-key, or 0 if there
/// is none. A node whose files are purged of the first `erased` keys passes that number to consider only
/// later keys.
pub fn oldest_unpurged_ms(view: &dyn StateView, erased: u64, now: TimeMs) -> Result<u64, Fault> {
    let Some((key, _)) = first_unpurged(view, erased)? else {
        return Ok(0);
    };
    let erasure = decoded(
        view,
        &ErasureRow::key(&ErasureId(kid_of(&key)?.0)),
        ErasureRow::decode,
    )?;
    let since = erasure.and_then(|row| match row.state {
        ErasureState::Rekeyed { time, .. } => Some(time),
        ErasureState::Destroyed { rekeyed, .. } => Some(rekeyed),
        ErasureState::Requested
        | ErasureState::Deferred
        | ErasureState::Fenced
        | ErasureState::Cancelling { .. }
        | ErasureState::Cancelled { .. } => None,
    });
    Ok(since.map_or(0, |since| now.0.saturating_sub(since.0)))
}
