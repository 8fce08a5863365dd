//! Repeatedly checks, from outside the nodes, which roots the shares in the vaults can and cannot
//! reconstruct.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use eunoe_core::StateView;
use eunoe_core::control::{self, DestructionStatus};
use eunoe_crypto::{DeferredShare, RootShare};
use eunoe_keyring::open_deferred;
use eunoe_types::{Fault, GroupId, NodeId};
use eunoe_vault::Slot;

use super::majorities::Majorities;
use crate::world::coverage::{Coverage, Event};
use crate::world::{Shape, World};

/// Every root that the log has mentioned, with what it can unwrap and its share threshold.
#[derive(Default)]
pub(crate) struct Roots {
    known: BTreeMap<Slot, Root>,
    /// The applied index of the state that was last read.
    applied: u64,
    /// The highest index that a node has applied. Its vault may reflect that, even if it has since crashed.
    reached: u64,
    current: Option<Slot>,
    /// The attempt that became each epoch.
    switched: BTreeMap<u64, u32>,
    /// Epochs for which more than one attempt was seen to take effect.
    switched_twice: Vec<u64>,
    /// The last attempt that was seen to erase nothing (a reshare).
    resharing: Option<Slot>,
    destroyed_before: u64,
    full_before: u64,
    majorities: Majorities,
    /// What the last check depended on. Decrypting deferred shares is too slow to repeat without a change.
    checked: CheckInputs,
}

#[derive(Default, PartialEq)]
struct CheckInputs {
    /// The slots of each vault. A slot's content never changes.
    vaults: Vec<Vec<Slot>>,
    current: Option<Slot>,
    known: usize,
    destroyed_before: u64,
    full_before: u64,
}

#[derive(Clone, Copy)]
struct Root {
    leads_to: u64,
    threshold: usize,
}

fn slot(epoch: u64, attempt: u64) -> Result<Slot, Fault> {
    let attempt = u32::try_from(attempt).map_err(|_| Fault::broken("an attempt number is too large"))?;
    Ok(Slot { epoch, attempt })
}

impl Roots {
    /// Records that the simulator took a share from a vault.
    pub(crate) fn record_loss(&mut self, node: NodeId, slot: Slot) {
        self.majorities.record_loss(node, slot);
    }

    fn read(&mut self, view: &dyn StateView, voters: &[NodeId], coverage: &Coverage) -> Result<(), Fault> {
        let Some(epoch) = control::epoch(view)? else {
            return Ok(());
        };
        for (epoch, attempt, row) in control::roots(view)? {
            let root = Root {
                leads_to: row.unwraps_epoch,
                threshold: row.sharing.threshold.into(),
            };
            self.known.insert(slot(epoch, attempt)?, root);
        }
        let current = Some(slot(epoch.epoch, epoch.attempt)?);
        if self.current != current && self.resharing == current {
            coverage.count(Event::Reshared);
        }
        self.current = current;
        if let Some(slot) = current {
            let first = *self.switched.entry(slot.epoch).or_insert(slot.attempt);
            if first != slot.attempt {
                self.switched_twice.push(slot.epoch);
            }
            self.majorities.read(view, slot, voters, coverage)?;
        }
        if control::pending_epoch(view)?.is_some_and(|list| list.keys.is_empty()) {
            let preparing = epoch.preparing();
            self.resharing = preparing.map(|(epoch, attempt)| Slot { epoch, attempt });
        }
        let status = DestructionStatus::read(view)?;
        let by_threshold = |before: u64, full: u64| before > full && before > 0;
        let now = by_threshold(status.destroyed_before(), status.full_before());
        if now && !by_threshold(self.destroyed_before, self.full_before) {
            coverage.count(Event::DestroyedByThreshold);
        }
        self.destroyed_before = status.destroyed_before();
        self.full_before = status.full_before();
        Ok(())
    }
}

impl World {
    /// The number of shares of a root that all vaults yield, including those of stopped nodes: the stored
    /// shares, and the deferred ones that any slot of any vault decrypts.
    fn shares(&self, slot: Slot) -> usize {
        let vaults = || self.nodes.iter().map(|node| &node.disk.vault);
        let stored: Vec<_> = vaults().filter_map(|vault| vault.peek(slot)).collect();
        let mut deferred: Vec<DeferredShare> = Vec::new();
        for share in stored.iter().filter_map(|share| RootShare::decode(share).ok()) {
            deferred.extend_from_slice(share.deferred());
        }
        // Every holder that was present stores the same ones.
        deferred.sort_by(|one, other| one.as_bytes().cmp(other.as_bytes()));
        deferred.dedup();
        let opens = |share: &&DeferredShare| {
            vaults()
                .flat_map(|vault| vault.secrets())
                .any(|earlier| open_deferred(&earlier, share, slot.into()).is_some())
        };
        stored.len() + deferred.iter().filter(opens).count()
    }

    /// Checks the shares (docs/design/erasure.md#erasure-states). The current root always has at least its
    /// threshold, and any majority of machines can rebuild it. A root that could unwrap keys reported as
    /// destroyed has fewer than its threshold, and none if every node attested its destruction. Each epoch
    /// has only one switch. Returns whether the check could run, since the most advanced node's disk may be
    /// unreadable.
    pub(crate) fn check_roots(&mut self) -> bool {
        let ahead = self.nodes.iter().filter_map(|node| {
            let group = node.core()?.raft().group(GroupId::CONTROL)?;
            Some((group.applied()?.index, group))
        });
        let mut roots = std::mem::take(&mut self.roots);
        let ahead = ahead.max_by_key(|(applied, _)| *applied);
        // Vaults also change between entries, so the known roots are rechecked even if no new entry was
        // applied.
        if let Some((applied, group)) = ahead.filter(|(applied, _)| *applied > roots.applied) {
            roots.reached = roots.reached.max(applied);
            let voters = group.leadership().members.voters;
            let read = group.with_view(|view| roots.read(view, &voters, &self.coverage));
            if matches!(read, Ok(Ok(()))) {
                roots.applied = applied;
            }
        }
        let is_known = roots.applied == roots.reached;
        if is_known {
            if self.traced_root != roots.current {
                self.traced_root = roots.current;
                self.trace
                    .note(self.now, format_args!("the current root is {:?}", roots.current));
            }
            let inputs = CheckInputs {
                vaults: self.nodes.iter().map(|node| node.disk.vault.slots()).collect(),
                current: roots.current,
                known: roots.known.len(),
                destroyed_before: roots.destroyed_before,
                full_before: roots.full_before,
            };
            if inputs != roots.checked {
                roots.checked = inputs;
                self.check_shares(&roots);
            }
        }
        self.roots = roots;
        is_known && self.roots.current.is_some()
    }

    fn check_shares(&mut self, roots: &Roots) {
        let switched_twice = roots.switched_twice.iter();
        let mut violations: Vec<String> = switched_twice
            .map(|epoch| format!("two attempts became epoch {epoch}"))
            .collect();
        violations.extend(roots.majorities.check(&self.nodes));
        for (slot, root) in &roots.known {
            let shares = self.shares(*slot);
            let name = format!("{}.{}", slot.epoch, slot.attempt);
            if roots.current == Some(*slot) && shares < root.threshold {
                violations.push(format!(
                    "{shares} shares of the current root {name} are left, but {} are required",
                    root.threshold
                ));
            }
            if root.leads_to < roots.destroyed_before && shares >= root.threshold {
                violations.push(format!(
                    "{shares} shares of root {name} are left, but its keys are reported as destroyed"
                ));
            }
            if root.leads_to < roots.full_before && shares > 0 {
                violations.push(format!(
                    "{shares} shares of root {name} are left, but every node attested that it has none"
                ));
            }
        }
        for new in violations {
            if self.violations.insert(new.clone()) {
                self.trace.note(self.now, format_args!("violation: {new}"));
            }
        }
    }

    /// Makes a vault lose its share of the current root, provided that enough stored or deferred shares
    /// remain. A node that leaves the control group stops releasing its share, so the others cannot afford to
    /// lose one until they have reshared the root.
    pub(crate) fn lose_share(&mut self, node: usize) {
        let shape = self.shape.load(Ordering::Relaxed);
        if shape == Shape::Shrinking as u8 || shape == Shape::Grown as u8 {
            return;
        }
        let Some(current) = self.roots.current else { return };
        let Some(root) = self.roots.known.get(&current).copied() else {
            return;
        };
        let vault = &self.nodes[node].disk.vault;
        if vault.has(current) && self.shares(current) > root.threshold {
            vault.lose(current);
            self.roots.record_loss(self.nodes[node].id, current);
            self.trace.note(
                self.now,
                format_args!(
                    "the vault of node {} loses its share of {current:?}",
                    self.nodes[node].id
                ),
            );
            self.coverage.count(Event::ShareLost);
        }
    }
}
