//! Admission approvals: the nodes that validated a joining node's certificate and signed an approval.

use super::history::{Contradiction, EntryError, Residency};
use crate::json::Object;
use crate::leaf::{APPROVAL_VALIDITY_MS, Approval};

/// The nodes that approved a node before its admission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Approvals {
    /// The approvers, ordered by id.
    pub by: Vec<u64>,
    /// The number of eligible approvers according to the log: all nodes except those that only hold root key
    /// shares.
    pub of: u64,
}

impl Residency {
    /// Records a node's approval of a joining node. A suspended node's approval has no effect.
    pub(super) fn record_approval(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        let approval = Approval::read(entry)?;
        let approver = self.admitted(entry)?;
        if !approver.is_suspended() {
            approver.approvals.insert(approval.candidate, approval);
        }
        self.requires_approvals = true;
        Ok(())
    }

    /// Checks and consumes the approvals of a site and key for node `id`. Once the log contains one approval,
    /// every admission requires them, except for the first node of a new incarnation, which has no possible
    /// approvers.
    pub(super) fn consume_approvals(
        &mut self,
        id: u64,
        site: &str,
        spki_sha256: [u8; 32],
        time_ms: u64,
        approvers: Option<u64>,
    ) -> Result<Option<Approvals>, Contradiction> {
        let applies_to_new = |approval: &Approval| {
            let is_fresh = time_ms.abs_diff(approval.time_ms) <= APPROVAL_VALIDITY_MS;
            is_fresh && (&*approval.site, approval.spki_sha256) == (site, spki_sha256)
        };
        let approvals = self
            .nodes
            .iter_mut()
            .filter_map(|(approver, node)| Some((*approver, node.approvals.remove(&id)?)));
        let by = approvals.filter(|(_, approval)| applies_to_new(approval));
        let by: Vec<u64> = by.map(|(approver, _)| approver).collect();
        let starts_incarnation = self.restored > 0 && self.nodes.values().all(|node| node.is_removed);
        match approvers {
            Some(of) if 2 * by.len() as u64 > of => Ok(Some(Approvals { by, of })),
            None if starts_incarnation || !self.requires_approvals => Ok(None),
            Some(_) | None => Err(Contradiction::NotJudged(id)),
        }
    }
}
