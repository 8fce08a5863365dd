//! Admission approvals: the nodes that validated a joining node's certificate and signed an approval.

use super::history::{Contradiction, NodeHistory, Residency, Wrong};
use crate::json::Object;
use crate::leaf::{Judged, VERDICT_MS};

/// The nodes that approved a node before its admission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdicts {
    /// The approvers, ordered by id.
    pub by: Vec<u64>,
    /// The number of eligible approvers according to the log: all nodes except those that only hold root key
    /// shares.
    pub of: u64,
}

impl Residency {
    /// Records a node's approval of a joining node. A suspended node's approval has no effect.
    pub(super) fn judge(&mut self, entry: &Object<'_>) -> Result<(), Wrong> {
        let said = Judged::read(entry)?;
        let judge = self.admitted(entry)?;
        if !judge.is_suspended() {
            judge.said.insert(said.candidate, said);
        }
        self.takes_verdicts = true;
        Ok(())
    }

    /// Checks and consumes the approvals for a joining node. Once the log contains one approval, every
    /// admission requires them, except for the first node of a new incarnation, which has no possible
    /// approvers.
    pub(super) fn approve(
        &mut self,
        (id, new): (u64, &NodeHistory),
        judges: Option<u64>,
    ) -> Result<Option<Verdicts>, Contradiction> {
        let is_of_new = |said: &Judged| {
            let is_young = new.admitted_ms.abs_diff(said.time_ms) <= VERDICT_MS;
            is_young && (&said.site, said.spki_sha256) == (&new.site, new.spki_sha256)
        };
        let words = self
            .nodes
            .iter_mut()
            .filter_map(|(judge, node)| Some((*judge, node.said.remove(&id)?)));
        let by = words.filter(|(_, said)| is_of_new(said));
        let by: Vec<u64> = by.map(|(judge, _)| judge).collect();
        let begins_life = self.restored > 0 && self.nodes.values().all(|node| node.is_removed);
        match judges {
            Some(of) if 2 * by.len() as u64 > of => Ok(Some(Verdicts { by, of })),
            None if begins_life || !self.takes_verdicts => Ok(None),
            Some(_) | None => Err(Contradiction::NotJudged(id)),
        }
    }
}
