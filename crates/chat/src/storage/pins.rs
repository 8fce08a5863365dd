//! Pins the keys that held content needs. Held conversations keep growing, so this runs again before anything
//! of the tenant is fenced.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
use eunoe_core::control::{self, KeyState, RightsAction};
use eunoe_types::{ConversationId, ErasureId, ErrorCode, Fault, HoldId, KeyKind, Kid, limits};

use super::held::{keys_of, keys_with_content};
use super::reach::Reach;
use super::scan::Conversations;
use super::version;
use crate::records::propose;

/// Maximum erasures that the response to a new hold names.
const ERASURES_MAX: usize = 100;

/// For keys with more conversations than this, it reads the held conversations instead.
const CONVERSATIONS_MAX: usize = 256;

/// Which pins must be complete.
#[derive(Clone, Copy)]
pub enum Scope<'a> {
    /// Those of one hold.
    Hold(HoldId),
    /// Those on these keys, and on the keys that their erasure includes. A tenant's key includes all.
    Keys(&'a [Kid]),
}

/// Pins the keys in a scope that the tenant's holds cover now. Without a hold this reads one row. Returns whether the
/// pins of all keys are complete.
pub async fn extend(groups: &Groups, tenant: Kid, scope: Scope<'_>) -> ApiResult<bool> {
    let mut holds = groups
        .control()
        .with_view(|view| control::holds(view, Some(&tenant)))??;
    if holds.is_empty() {
        return Ok(true);
    }
    // A key exists before its data, so the control group's barrier comes second.
    futures::future::try_join_all(
        groups
            .data()
            .into_iter()
            .map(|group| group.barrier(BARRIER_TIMEOUT)),
    )
    .await?;
    groups.control().read_barrier(BARRIER_TIMEOUT).await?;
    holds.retain(|(_, id, hold)| !hold.is_released && !matches!(scope, Scope::Hold(only) if only != *id));
    let only = match scope {
        Scope::Keys(kids) => Box::pin(conversations_needing(groups, kids)).await?,
        Scope::Hold(_) => None,
    };
    let mut has_pinned = false;
    for (_, id, hold) in holds {
        let mut pins = Pins {
            groups,
            tenant,
            id,
            missing: BTreeSet::new(),
            has_pinned: false,
        };
        match pins.cover(hold.target, only.as_ref()).await {
            // The hold was released meanwhile.
            Err(error) if error.code == ErrorCode::NotFound => {}
            covered => covered?,
        }
        has_pinned |= pins.has_pinned;
    }
    if has_pinned {
        groups.control().read_barrier(BARRIER_TIMEOUT).await?;
    }
    Ok(only.is_none() && !matches!(scope, Scope::Hold(_)))
}

/// Conversations, each with the keys that it needs.
type Needs = BTreeMap<ConversationId, BTreeSet<Kid>>;

/// Returns the conversations that the erasure of these keys would damage. `None` if there are many, as for a day.
async fn conversations_needing(groups: &Groups, kids: &[Kid]) -> ApiResult<Option<Needs>> {
    let mut ids = BTreeSet::new();
    let mut seen = BTreeSet::new();
    let mut next = kids.to_vec();
    while let Some(kid) = next.pop() {
        let Some(key) = groups.key_state(&kid)?.filter(|_| seen.insert(kid)) else {
            continue;
        };
        if key.kind == KeyKind::Conv.tag() {
            ids.insert(ConversationId(kid.0));
        } else if key.kind == KeyKind::Subject.tag() {
            let mut conversations = Conversations::of(groups, kid);
            while let Some((id, _)) = conversations.next().await?
                && ids.len() <= CONVERSATIONS_MAX
            {
                ids.insert(id);
            }
        } else {
            return Ok(None);
        }
        // The children include the adopted keys.
        let mut after = None;
        while let children @ [.., (last, _)] = &groups
            .control()
            .with_view(|view| control::children(view, &kid, after.as_ref()))??[..]
            && next.len() <= CONVERSATIONS_MAX
        {
            next.extend(children.iter().map(|(child, _)| *child));
            after = Some(*last);
        }
        if ids.len().max(next.len()) > CONVERSATIONS_MAX {
            return Ok(None);
        }
    }
    let mut needs = Needs::new();
    for id in ids {
        needs.insert(id, keys_of(groups, &id).await?);
    }
    Ok(Some(needs))
}

/// Ends the changes in flight of the conversations that a new hold on `target` covers. Returns the erasures that have
/// fenced one of their keys, which no pin can stop.
pub async fn settle(groups: &Groups, tenant: Kid, target: Kid) -> ApiResult<BTreeSet<ErasureId>> {
    // No change starts before a restore is confirmed, and the confirmation needs the restored versions.
    let unconfirmed = groups
        .control()
        .with_view(|view| control::unconfirmed_since(view, &tenant))??;
    let raise = async |batch: Vec<ConversationId>| match unconfirmed {
        Some(_) => Ok(()),
        None => version::raise(groups, &batch).await,
    };
    let people = Reach::Owned.of(groups, &[target])?.all();
    let mut erasures = BTreeSet::new();
    let mut batch = Vec::new();
    if people.is_empty() {
        batch.push(ConversationId(target.0));
        add_erasures(groups, &batch[0], &mut erasures).await?;
    }
    for person in people {
        let mut conversations = Conversations::of(groups, person);
        while let Some((id, _)) = conversations.next().await? {
            add_erasures(groups, &id, &mut erasures).await?;
            batch.push(id);
            if batch.len() == limits::COMMAND_OPERATIONS_MAX {
                raise(std::mem::take(&mut batch)).await?;
            }
        }
    }
    raise(batch).await?;
    Ok(erasures)
}

async fn add_erasures(
    groups: &Groups,
    id: &ConversationId,
    erasures: &mut BTreeSet<ErasureId>,
) -> ApiResult<()> {
    for kid in keys_of(groups, id).await? {
        if let Some(KeyState::Fenced { erasure, .. }) = groups.key_state(&kid)?.map(|key| key.state)
            && erasures.len() < ERASURES_MAX
        {
            erasures.insert(erasure);
        }
    }
    Ok(())
}

/// Collects the keys that one hold has yet to pin.
struct Pins<'a> {
    groups: &'a Groups,
    tenant: Kid,
    id: HoldId,
    missing: BTreeSet<Kid>,
    has_pinned: bool,
}

impl Pins<'_> {
    /// Pins the hold's people, and its conversations or `only` those among some.
    async fn cover(&mut self, target: Kid, only: Option<&Needs>) -> ApiResult<()> {
        let groups = self.groups;
        let id = self.id;
        let people = Reach::Owned.of(groups, &[target])?.all();
        if people.is_empty() && only.is_none_or(|only| only.contains_key(&ConversationId(target.0))) {
            let conversation = ConversationId(target.0);
            self.add(&conversation, keys_of(groups, &conversation)).await?;
        }
        for person in people {
            let is_missing = |view: &dyn StateView| {
                Ok::<_, Fault>(
                    control::is_in_use(view, person)?
                        && !control::holds_of_person(view, &person)?.contains(&id),
                )
            };
            if groups.control().with_view(is_missing)?? {
                self.pin(vec![person], true).await?;
            }
            if let Some(only) = only {
                for (conversation, keys) in only {
                    if keys.contains(&person) {
                        self.add(conversation, keys_with_content(groups, conversation))
                            .await?;
                    }
                }
                continue;
            }
            let mut conversations = Conversations::of(groups, person);
            while let Some((conversation, _)) = conversations.next().await? {
                self.add(&conversation, keys_with_content(groups, &conversation))
                    .await?;
            }
        }
        self.flush().await
    }

    async fn add(
        &mut self,
        conversation: &ConversationId,
        keys: impl Future<Output = ApiResult<BTreeSet<Kid>>>,
    ) -> ApiResult<()> {
        let control = self.groups.control();
        // Nothing of an erased conversation can be kept.
        if !self.groups.is_in_use(conversation.kid())? {
            return Ok(());
        }
        let keys = keys.await?;
        control.with_view(|view| {
            for kid in keys {
                if !control::is_pinned_by(view, &kid, &self.id)? && control::is_in_use(view, kid)? {
                    self.missing.insert(kid);
                }
            }
            Ok::<_, Fault>(())
        })??;
        if self.missing.len() >= limits::PIN_KEYS_MAX {
            self.flush().await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> ApiResult<()> {
        let missing: Vec<Kid> = std::mem::take(&mut self.missing).into_iter().collect();
        for keys in missing.chunks(limits::PIN_KEYS_MAX) {
            self.pin(keys.to_vec(), false).await?;
        }
        Ok(())
    }

    async fn pin(&mut self, keys: Vec<Kid>, are_people: bool) -> ApiResult<()> {
        self.has_pinned = true;
        let id = self.id;
        propose(
            self.groups,
            self.tenant,
            RightsAction::Pin { id, are_people, keys },
        )
        .await
    }
}
