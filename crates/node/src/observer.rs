//! Updates the keyring and notifies subscribers when a group applies entries or installs a snapshot.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use eunoe_chat::gate::rule_cache::RuleCache;
use eunoe_chat::messaging::Hub;
use eunoe_cluster::context::NodeContext;
use eunoe_core::{Effect, control};
use eunoe_keyring::Reconciled;
use eunoe_raft::StateObserver;
use eunoe_types::{Fault, GroupId, NodeId};

use crate::quarantine::Rollbacks;
use crate::residency::transfers::TransferPolicy;

/// Observes the entries applied on this node.
pub(crate) struct Observer {
    /// Weak, because the node's groups own their observer.
    pub(crate) shared: Weak<NodeContext>,
    pub(crate) hub: Arc<Hub>,
    pub(crate) rules: Arc<RuleCache>,
    pub(crate) readers: TransferPolicy,
    pub(crate) rollbacks: Arc<Rollbacks>,
    /// The number of the last recovery of a group that it has seen.
    pub(crate) last_recovery: AtomicU32,
}

impl Observer {
    fn node(&self) -> Option<Arc<NodeContext>> {
        self.shared.upgrade()
    }

    /// Reloads the replica table, and drops what was derived from a group that it recovers.
    fn follow_table(&self, shared: &NodeContext) -> Result<(), Fault> {
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        groups.reload_table()?;
        let last = groups.last_recovery();
        if self.last_recovery.fetch_max(last, Ordering::SeqCst) < last {
            shared.changed_keys.stop();
            shared.keyring.with_search_index(|index| index.clear());
            self.hub.replaced();
        }
        Ok(())
    }

    fn reconcile(&self, shared: &NodeContext) {
        if let Err(fault) = self.follow_table(shared) {
            shared.fail(fault.into());
        }
        if let Some(control) = shared.group(GroupId::CONTROL) {
            let _guard = shared.keyring.update_lock();
            let former = shared.keyring.unsealed().ok();
            let mut rules_changed = false;
            let reconciled = control.with_view(|view| {
                shared.directory.revocations().reconcile(view)?;
                self.readers.reconcile(view)?;
                rules_changed = self.rules.reconcile(view)?;
                if shared.keyring.holds_any_root()
                    && control::suspension(view, shared.config.node_id)?.is_some()
                {
                    shared.keyring.seal();
                    return Ok(Reconciled::Sealed);
                }
                shared.keyring.reconcile(view)
            });
            if matches!(reconciled, Ok(Ok(Reconciled::Switched))) {
                // Wiping large caches would stall the control group. The keys count as held until it is done.
                shared.detached(move || drop(former));
            }
            match reconciled {
                Ok(Ok(Reconciled::Unchanged)) if rules_changed => shared.key_changes.notify(),
                Ok(Ok(Reconciled::Unchanged)) => {}
                // Each open stream checks for itself before it reports a position after a fence.
                Ok(Ok(Reconciled::NoKeys)) => shared.key_changes.notify(),
                Ok(Ok(change)) => {
                    tracing::info!(?change, "keyring reconciled with the control group");
                    shared.key_changes.notify();
                }
                Ok(Err(error)) => {
                    // No key may be used without a correct view of the fences.
                    shared.keyring.seal();
                    shared.fail(error.into());
                }
                Err(fault) => {
                    shared.keyring.seal();
                    shared.fail(fault.into());
                }
            }
        }
        shared.control_changes.notify();
    }

    fn reconcile_statuses(&self, shared: &NodeContext) {
        let Some(control) = shared.group(GroupId::CONTROL) else {
            return;
        };
        match control
            .with_view(|view| self.rules.reconcile(view))
            .and_then(|changed| changed)
        {
            Ok(true) => shared.key_changes.notify(),
            Ok(false) => {}
            Err(fault) => {
                shared.keyring.seal();
                shared.fail(fault.into());
            }
        }
    }
}

impl StateObserver for Observer {
    fn applied(&self, group: GroupId, effects: &[Effect]) {
        let Some(shared) = self.node() else { return };
        if group.is_control() && effects.contains(&Effect::ControlChanged) {
            self.reconcile(&shared);
        } else if group.is_control() && effects.contains(&Effect::StatusesChanged) {
            self.reconcile_statuses(&shared);
        }
        for effect in effects {
            if let Effect::KeysChanged(kids) = effect {
                shared.changed_keys.add(kids);
            } else if let Effect::AttributeChanged(owner, tenant) = *effect {
                shared
                    .keyring
                    .with_search_index(|index| index.note_attributes(tenant, owner));
            }
        }
        if !group.is_control() {
            shared.traffic.count(
                effects
                    .iter()
                    .filter(|it| !matches!(it, Effect::Listed(_)))
                    .count(),
            );
            // No subscription and no stream exists before the groups run.
            let Ok(groups) = shared.groups() else { return };
            groups.changes.applied(group, effects);
            groups
                .with_id(group)
                .if_local(|replica| self.hub.applied(group, effects, replica.last_logged()));
        }
    }

    fn awaits_proposals(&self, group: GroupId) -> bool {
        let leads = |shared: &NodeContext| {
            shared
                .group(group)
                .is_some_and(|group| group.remote_leader().is_none())
        };
        !group.is_control()
            && self
                .node()
                .is_some_and(|shared| self.hub.has_listeners() && leads(&shared))
    }

    fn excludes(&self, peer: NodeId) -> bool {
        self.rollbacks.excludes(peer)
    }

    fn may_lead(&self, group: GroupId, node: NodeId) -> Option<bool> {
        let shared = self.node()?;
        let table = shared.groups().ok()?.table()?;
        let nodes = table.group(group)?;
        // A replica that this node may be about to delete must acknowledge nothing.
        Some(nodes.is_holder(node) && nodes.is_holder(shared.config.node_id))
    }

    fn replacing(&self, group: GroupId) {
        let Some(shared) = self.node() else { return };
        tracing::info!(%group, "installing a snapshot");
        // The files exist before they are announced.
        shared.record_snapshot_install();
        if group.is_control() {
            // The snapshot's fences are unknown until it is installed, so nothing may be decrypted until
            // then.
            shared.keyring.seal();
            shared.key_changes.notify();
        }
    }

    fn replaced(&self, group: GroupId) {
        let Some(shared) = self.node() else { return };
        if group.is_control() {
            shared.changed_keys.stop();
            self.reconcile(&shared);
        }
        shared.record_snapshot_install();
        shared
            .keyring
            .with_search_index(|index| index.note_all_attributes());
        self.hub.replaced();
        if let Ok(groups) = shared.groups() {
            groups.changes.replaced(group);
        }
        tracing::info!(%group, "the snapshot is installed");
    }
}
