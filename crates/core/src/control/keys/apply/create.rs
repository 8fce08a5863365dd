//! Key creation. One command creates many keys, and reads the state that they share only once.

use std::collections::BTreeSet;

use eunoe_types::{Fault, KeyKind, Kid};

use crate::control::erasure::apply::fence;
use crate::control::erasure::lookup;
use crate::control::erasure::query::reinstated;
use crate::control::erasure::row::frozen_key;
use crate::control::is_moving;
use crate::control::keys::command::NewKey;
use crate::control::query::{epoch, page_generation};
use crate::control::reply::{Answer, KeyOutcome, Rejection, Reply};
use crate::control::retention;
use crate::control::row::{KeyState, KeyStateRow, leaf_row_key};
use crate::control::transparency::event::{Event, LeafAppender};
use crate::{Capability, Txn, table};

/// State shared by all keys of one command.
struct Creation {
    /// The current epoch and reinstatement count.
    now: (u64, u64),
    /// Whether a re-key is in progress. Pages are frozen only then.
    is_preparing: bool,
    /// Parents of new keys that are known to be active. Creating keys cannot deactivate them.
    parents: BTreeSet<Kid>,
    log: LeafAppender,
}

pub(crate) fn create_keys(txn: &mut Txn<'_>, keys: &[NewKey<'_>]) -> Result<Answer, Fault> {
    let Some(epoch) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    let mut creation = Creation {
        now: (epoch.epoch, reinstated(txn)?.number),
        is_preparing: epoch.pending.is_some(),
        parents: BTreeSet::new(),
        log: LeafAppender::default(),
    };
    let outcomes = keys
        .iter()
        .enumerate()
        .map(|(at, key)| creation.create(txn, key, keys.get(at + 1)))
        .collect::<Result<_, _>>()?;
    creation.log.finish(txn);
    Ok(Ok(Reply::Keys(outcomes)))
}

impl Creation {
    fn create(
        &mut self,
        txn: &mut Txn<'_>,
        key: &NewKey<'_>,
        next: Option<&NewKey<'_>>,
    ) -> Result<KeyOutcome, Fault> {
        if let Some(conflict) = self.conflict(txn, key)? {
            return Ok(conflict);
        }
        // A person gets no key if the conversation for which it is created gets none.
        if let Some(next) =
            next.filter(|next| next.parent == Some(key.kid) && next.kind == KeyKind::Conv.tag())
            && let Some(conflict) = self.row_conflict(txn, next)?
            && Capability::PairedKeyCreation.is_enabled(txn)?
        {
            return Ok(conflict);
        }
        for row in &key.rows {
            let name = leaf_row_key(row.tree, row.page, row.generation, &row.tag);
            txn.put(name, row.sealed.to_vec());
        }
        let leaf = Event::new()
            .bytes("c", &key.commit)
            .number("epoch", self.now.0)
            .bytes("kc", &key.key_commit)
            .number("kind", u64::from(key.kind))
            .text("t", "eunoe/key-created@v1")
            .finish();
        let created_leaf = self.log.append(txn, leaf)?;
        let state = KeyStateRow {
            kind: key.kind,
            state: KeyState::Active,
            parent: key.parent,
            commit: key.commit,
            key_commit: key.key_commit,
            created_leaf,
            bucket: key.bucket,
        };
        txn.put(KeyStateRow::key(&key.kid), state.encode());
        match &key.parent {
            None if Capability::NewestTenant.is_enabled(txn)? => {
                txn.put(vec![table::NEWEST_TENANT], created_leaf.to_be_bytes().to_vec());
            }
            None => {}
            Some(parent) => {
                fence::link_child(txn, parent, &key.kid);
                if let Some(bucket) = key.bucket {
                    txn.put(retention::bucket_key(parent, bucket, &key.kid), Vec::new());
                }
            }
        }
        Ok(KeyOutcome::Created)
    }

    /// Returns the reason why a key cannot be created, if any.
    fn conflict(&mut self, txn: &Txn<'_>, key: &NewKey<'_>) -> Result<Option<KeyOutcome>, Fault> {
        if txn.contains(&KeyStateRow::key(&key.kid))? {
            return Ok(Some(KeyOutcome::Exists));
        }
        if let Some(parent) = key.parent
            && !self.is_in_use(txn, parent)?
        {
            return Ok(Some(KeyOutcome::ParentErased));
        }
        if let (Some(tenant), Some(bucket)) = (&key.parent, key.bucket)
            && retention::is_day_expired(txn, tenant, bucket)?
            // A hold or a restriction may keep an expired day of an arriving tenant.
            && !is_moving(txn, tenant)?
        {
            return Ok(Some(KeyOutcome::DayExpired));
        }
        if (key.epoch, key.reinstatements) != self.now {
            return Ok(Some(KeyOutcome::Stale));
        }
        self.row_conflict(txn, key)
    }

    fn row_conflict(&self, txn: &Txn<'_>, key: &NewKey<'_>) -> Result<Option<KeyOutcome>, Fault> {
        for row in &key.rows {
            if page_generation(txn, row.tree, row.page)? != row.generation {
                return Ok(Some(KeyOutcome::Stale));
            }
            if self.is_preparing && txn.contains(&frozen_key(row.tree, row.page))? {
                return Ok(Some(KeyOutcome::Frozen));
            }
            if txn.contains(&leaf_row_key(row.tree, row.page, row.generation, &row.tag))? {
                return Ok(Some(KeyOutcome::Exists));
            }
        }
        Ok(None)
    }

    /// Whether a parent key is active. Only positive results are cached, because the same command may still
    /// create a missing parent.
    fn is_in_use(&mut self, txn: &Txn<'_>, parent: Kid) -> Result<bool, Fault> {
        if self.parents.contains(&parent) {
            return Ok(true);
        }
        let is_in_use = lookup::is_in_use(txn, parent)?;
        if is_in_use {
            self.parents.insert(parent);
        }
        Ok(is_in_use)
    }
}
