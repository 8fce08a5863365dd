//! By whose verdicts nodes were admitted: those that found their certificates right, and signed that.

use super::history::{Contradiction, NodeHistory, Residency, Wrong};
use crate::json::Object;
use crate::leaf::{Judged, VERDICT_MS};

/// Who spoke for a node before it was admitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdicts {
    /// The nodes, in the order of their ids.
    pub by: Vec<u64>,
    /// How many nodes could have, as the log counts them: all but those that keep shares of the root and nothing else.
    pub of: u64,
}

impl Residency {
    /// A node speaks for a new one. What a suspended node says counts for nothing.
    pub(super) fn judge(&mut self, entry: &Object<'_>) -> Result<(), Wrong> {
        let said = Judged::read(entry)?;
        let judge = self.admitted(entry)?;
        if !judge.is_suspended() {
            judge.said.insert(said.candidate, said);
        }
        self.takes_verdicts = true;
        Ok(())
    }

    /// The words by which a new node is admitted, which have done their service then. From the first one on it takes them: only
    /// whoever begins a new life of the data has nobody who could speak for him.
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
