//! What this node knows of rolled-back nodes. It is in a file, because a leader may have no quorum when it finds one.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use eunoe_evidence::merkle::{Hash, leaf_hash};
use eunoe_proto::peer::ReportRollbackRequest as Report;
use eunoe_raft::watch;
use eunoe_types::{Fault, NodeId};
use prost::Message as _;

type Reports = BTreeMap<NodeId, Report>;

/// Durable storage for [`Rollbacks`].
pub trait RollbackFile: Send + Sync {
    /// Returns the content, unless none was ever written.
    fn read(&self) -> Result<Option<Vec<u8>>, Fault>;

    /// Replaces the content atomically and durably. With `is_quarantined`, it also keeps releases that do not read
    /// this file from starting.
    fn replace(&self, content: &[u8], is_quarantined: bool) -> Result<(), Fault>;
}

/// At most one report for each node: its quarantine, or a finding that it has not answered.
pub struct Rollbacks {
    own: NodeId,
    reports: watch::Sender<Reports>,
    file: Mutex<Box<dyn RollbackFile>>,
}

impl Rollbacks {
    /// Reads the file of node `own`.
    pub fn open(own: NodeId, file: Box<dyn RollbackFile>) -> Result<Self, Fault> {
        let reports = file
            .read()?
            .map_or(Some(Reports::new()), |content| decode(&content));
        let reports = reports.ok_or_else(|| Fault::broken("the file `rollbacks` is damaged"))?;
        Ok(Self {
            own,
            reports: watch::Sender::new(reports),
            file: Mutex::new(file),
        })
    }

    /// Whether a node is known to be quarantined.
    pub fn is_quarantined(&self, node: NodeId) -> bool {
        is_quarantined(&self.reports.borrow(), node)
    }

    /// The nodes that are known to be quarantined.
    pub fn quarantined(&self) -> Vec<NodeId> {
        let reports = self.reports().into_iter();
        reports
            .filter_map(|(node, report)| report.quarantined.then_some(node))
            .collect()
    }

    pub(crate) fn excludes(&self, peer: NodeId) -> bool {
        self.is_quarantined(self.own) || self.is_quarantined(peer)
    }

    pub(super) fn reports(&self) -> Reports {
        self.reports.borrow().clone()
    }

    /// Waits until this node is quarantined.
    pub(super) async fn until_quarantined(&self) {
        let mut reports = self.reports.subscribe();
        let _never_closed = reports
            .wait_for(|reports| is_quarantined(reports, self.own))
            .await;
    }

    /// Adds a report, unless the one for its node already states as much. This blocks.
    pub(super) fn add(&self, report: Report) -> Result<(), Fault> {
        self.change(|reports| {
            let node = NodeId(report.node_id);
            let rank = |it: &Report| (it.quarantined, it.attested_epoch);
            let is_new = reports.get(&node).map(rank) < Some(rank(&report));
            reports.extend(is_new.then_some((node, report)));
            is_new
        })
    }

    /// Removes exactly this report. This blocks.
    pub(super) fn remove(&self, report: &Report) -> Result<(), Fault> {
        let node = NodeId(report.node_id);
        self.change(|reports| reports.get(&node) == Some(report) && reports.remove(&node).is_some())
    }

    /// The change takes effect before it is stored, so that a slow disk allows no further vote.
    fn change(&self, change: impl FnOnce(&mut Reports) -> bool) -> Result<(), Fault> {
        let file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        match self.reports.send_if_modified(change) {
            true => file.replace(&encode(&self.reports()), self.is_quarantined(self.own)),
            false => Ok(()),
        }
    }
}

fn is_quarantined(reports: &Reports, node: NodeId) -> bool {
    reports.get(&node).is_some_and(|report| report.quarantined)
}

fn encode(reports: &Reports) -> Vec<u8> {
    let body = Vec::from_iter(reports.values().flat_map(Report::encode_length_delimited_to_vec));
    [&leaf_hash(&body)[..], &body].concat()
}

fn decode(content: &[u8]) -> Option<Reports> {
    let (hash, mut body): (&Hash, _) = content.split_first_chunk()?;
    let mut reports = (*hash == leaf_hash(body)).then(Reports::new)?;
    while !body.is_empty() {
        let report = Report::decode_length_delimited(&mut body).ok()?;
        reports.insert(NodeId(report.node_id), report);
    }
    Some(reports)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_golden_bytes_and_any_damage_is_detected() {
        let report = Report {
            node_id: 2,
            quarantined: true,
            group: 3,
            entry: vec![9].into(),
            attested_epoch: 7,
            attestation: Default::default(),
        };
        let reports = Reports::from([(NodeId(2), report)]);
        let content = encode(&reports);
        assert_eq!(content[32..], [11, 8, 2, 16, 1, 24, 3, 34, 1, 9, 40, 7]);
        assert!(decode(&content) == Some(reports));
        for at in 0..content.len() {
            let mut flipped = content.clone();
            flipped[at] ^= 1;
            assert!(
                decode(&flipped).is_none() && decode(&content[..at]).is_none(),
                "{at}"
            );
        }
    }
}
