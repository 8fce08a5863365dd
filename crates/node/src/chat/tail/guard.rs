//! Ends a stream of a conversation's content as soon as this node fences a key that encrypts any of that
//! conversation. Content that was decrypted but not yet delivered is dropped (docs/design/erasure.md, rule
//! R5). The caller resumes after the fence. A restriction or the end of a purpose ends the stream in the same
//! way.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_core::control::{self, FencedKey, KeyState, KeyStateRow};
use eunoe_core::{StateView, data};
use eunoe_raft::watch;
use eunoe_types::{ConversationId, ErrorCode, Fault, Kid, Retry, TenantId};
use futures::stream::{BoxStream, Stream, StreamExt as _};

use crate::accountability::ledger::buffer::Object;
use crate::api_error::{ApiError, ApiResult};
use crate::chat::Edge;
use crate::chat::cache::CachedConversation;
use crate::chat::decrypt::{EncryptedPage, MessageView};
use crate::identity::caller::Caller;
use crate::rights::permit;

/// Delay after which the caller should resume an ended stream.
const RESUME_AFTER_MS: u64 = 10;
/// Number of fences checked per batch.
const FENCES: usize = 1_024;
/// Maximum key sets searched for an erased key. A conversation with more is assumed to have used the key.
const KEY_SETS_MAX: u32 = 4_096;

/// Watches the keys of one conversation.
#[derive(Clone)]
pub(crate) struct ErasureGuard {
    edge: Edge,
    conversation: Arc<CachedConversation>,
    /// The last fence that was checked.
    fence: FencedKey,
    /// The epoch at the last check. Fence rows are removed when the epoch changes.
    epoch: u64,
    /// The purpose of the read.
    purpose: Arc<str>,
    /// The last change of rules that was checked.
    rule_change: u64,
    keys: watch::Receiver<u64>,
}

impl ErasureGuard {
    /// Starts watching from now. Call this before decrypting anything for the stream.
    pub(crate) fn new(edge: Edge, conversation: Arc<CachedConversation>, purpose: &str) -> ApiResult<Self> {
        let mut keys = edge.inner.hub.watch_keys();
        keys.mark_unchanged();
        // Read after subscribing: a fence in between is checked when the next one arrives.
        let control = edge.inner.groups.control();
        let index = control.applied().map_or(0, |at| at.index);
        let epoch = control.with_view(epoch_of)??;
        let rule_change = *edge.inner.rules.last_change();
        Ok(Self {
            purpose: purpose.into(),
            rule_change,
            conversation,
            fence: FencedKey {
                index,
                kid: Kid([u8::MAX; 16]),
            },
            epoch,
            keys,
            edge,
        })
    }

    /// Fails if the stream must end because of what has changed since the last call.
    fn check(&mut self) -> ApiResult<()> {
        self.check_rules()?;
        match self.is_affected()? {
            true => Err(resumable(ApiError::new(
                ErrorCode::Aborted,
                "ERASED_MEANWHILE",
                "part of the conversation was erased; resume from the last position",
            ))),
            false => Ok(()),
        }
    }

    fn check_rules(&mut self) -> ApiResult<()> {
        // Read this first. The cache reflects all changes up to it, but the list may already have later ones.
        let (before, last) = (self.rule_change, *self.edge.inner.rules.last_change());
        if last == before {
            return Ok(());
        }
        self.rule_change = last;
        self.edge.permit_read(&self.conversation, &self.purpose)?;
        let (id, groups) = (self.conversation.id, &self.edge.inner.groups);
        let is_affected = match groups
            .control()
            .with_view(|view| control::rule_changes(view, before))??
        {
            Some(owners) => {
                let involved = |view: &dyn StateView| {
                    let involves = |kid: Kid| data::involves(view, &id, &kid).map(|it| it.then_some(kid));
                    owners
                        .into_iter()
                        .filter_map(|kid| involves(kid).transpose())
                        .collect::<Result<Vec<_>, _>>()
                };
                self.any_withholds(groups.of(&id).with_view(involved)??, 0)?
            }
            None => self.withheld_after(0)?,
        };
        match is_affected {
            true => Err(resumable(ApiError::new(
                ErrorCode::Aborted,
                "POLICY_CHANGED",
                "part of the conversation is withheld now; resume from the last position",
            ))),
            false => Ok(()),
        }
    }

    /// Returns whether the status of any of these people withholds data and was written after a control group
    /// index.
    fn any_withholds(&self, kids: impl IntoIterator<Item = Kid>, control_index: u64) -> ApiResult<bool> {
        let rules = self.edge.rules(self.conversation.tenant())?;
        for kid in kids {
            let status = self.edge.status(&rules, kid)?;
            if status.is_some_and(|it| it.written.index > control_index && permit::withholds_any(&it.status))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether any of the conversation was, or may have been, withheld after a control group index.
    pub(crate) fn withheld_after(&self, control_index: u64) -> ApiResult<bool> {
        if !self.edge.rules(self.conversation.tenant())?.is_active {
            return Ok(false);
        }
        let id = self.conversation.id;
        let kids = self
            .edge
            .inner
            .groups
            .of(&id)
            .with_view(|view| conversation_keys(view, &id))??;
        kids.map_or(Ok(true), |kids| self.any_withholds(kids, control_index))
    }

    /// Decrypts what the policy permits of a page. Pass the control barrier first.
    pub(crate) async fn decrypt(
        &self,
        mut page: EncryptedPage,
        tenant: &TenantId,
        caller: &Caller,
    ) -> ApiResult<Vec<MessageView>> {
        let object = Object::Conversation(self.conversation.id);
        let visit = self.edge.visit(tenant, caller, object, &self.purpose).await?;
        self.edge.permit_read(&self.conversation, &self.purpose)?;
        self.edge.withhold(&self.conversation, &self.purpose, &mut page)?;
        self.edge.note_page(visit.as_ref(), &self.conversation, &page)?;
        self.edge.decrypt_page(&self.conversation.id, page)
    }

    /// Returns whether a participant's reference must not be served.
    pub(crate) fn conceals(&self, kid: Kid) -> ApiResult<bool> {
        let rules = self.edge.rules(self.conversation.tenant())?;
        self.edge.is_concealed(&rules, kid, Some(&self.purpose))
    }

    /// Returns whether a key that encrypts any of the conversation was fenced since the last call.
    fn is_affected(&mut self) -> ApiResult<bool> {
        let control = self.edge.inner.groups.control();
        loop {
            let fences = control.with_view(|view| control::fenced(view, Some(&self.fence), FENCES))??;
            let Some(last) = fences.last() else { break };
            self.fence = *last;
            if self.uses_any_key(&fences)? {
                return Ok(true);
            }
        }
        let (before, epoch) = (self.epoch, control.with_view(epoch_of)??);
        self.epoch = epoch;
        // Fences of an ended epoch may have been missed, so check the keys' states instead.
        Ok(epoch != before
            && self.has_key_where(
                |key| matches!(key.state, KeyState::Erased { epoch: erased_after } if erased_after >= before),
            )?)
    }

    fn uses_any_key(&self, fences: &[FencedKey]) -> ApiResult<bool> {
        let (id, common_keys) = (self.conversation.id, self.common_keys());
        if fences.iter().any(|fence| common_keys.contains(&fence.kid)) {
            return Ok(true);
        }
        let group = self.edge.inner.groups.of(&id);
        Ok(group.with_view(|view| {
            for fence in fences {
                if data::involves(view, &id, &fence.kid)? {
                    return Ok(true);
                }
            }
            Ok::<_, Fault>(false)
        })??)
    }

    /// Returns the keys that all of the conversation's content needs, regardless of author.
    fn common_keys(&self) -> [Kid; 3] {
        [
            self.conversation.id.kid(),
            self.conversation.principal,
            self.conversation.tenant(),
        ]
    }

    /// Returns whether any of the conversation was, or may have been, encrypted under a key whose state
    /// matches.
    fn has_key_where(&self, predicate: impl Fn(&KeyStateRow) -> bool) -> ApiResult<bool> {
        let id = self.conversation.id;
        let group = self.edge.inner.groups.of(&id);
        let Some(mut kids) = group.with_view(|view| conversation_keys(view, &id))?? else {
            return Ok(true);
        };
        kids.extend(self.common_keys());
        let control = self.edge.inner.groups.control();
        Ok(control.with_view(|view| {
            for kid in &kids {
                // A key that this node does not know yet has not been erased.
                if control::key_state(view, kid)?.is_some_and(|row| predicate(&row)) {
                    return Ok(true);
                }
            }
            Ok::<_, Fault>(false)
        })??)
    }

    /// Returns whether a key of the conversation was, or may have been, fenced after a control group index.
    pub(crate) fn erased_after(&self, control_index: u64) -> ApiResult<bool> {
        self.has_key_where(|key| match key.state {
            KeyState::Active => false,
            KeyState::Fenced { index, .. } => index > control_index,
            // Ignore retention buckets: they expire daily in an old conversation, and would be reported
            // indefinitely.
            KeyState::Erased { .. } => key.bucket.is_none(),
        })
    }

    /// Waits until a key of the conversation is fenced or that can no longer be determined. The error
    /// indicates which.
    pub(crate) async fn reset(&mut self) -> ApiError {
        loop {
            if self.keys.changed().await.is_err() {
                return ApiError::stopping();
            }
            if let Err(error) = self.check() {
                return error;
            }
        }
    }

    /// Returns an error if content that was already decrypted must not be delivered.
    fn obstacle(&mut self) -> Option<ApiError> {
        let Ok(changed) = self.keys.has_changed() else {
            return Some(ApiError::stopping());
        };
        if !changed {
            return None;
        }
        // Mark only an observed change, and before the check, so that a fence in between counts as a new
        // change.
        self.keys.mark_unchanged();
        self.check().err()
    }

    /// Wraps a stream so that it drops content decrypted before a fence.
    pub(crate) fn guard_stream<T: Send + 'static>(
        self,
        events: impl Stream<Item = ApiResult<T>> + Send + 'static,
    ) -> BoxStream<'static, ApiResult<T>> {
        let guarded = events.scan((self, false), |(guard, ended), event| {
            if *ended {
                return std::future::ready(None);
            }
            let obstacle = guard.obstacle();
            *ended = obstacle.is_some();
            std::future::ready(Some(obstacle.map_or(event, Err)))
        });
        guarded.boxed()
    }
}

fn epoch_of(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(control::epoch(view)?.map_or(0, |epoch| epoch.epoch))
}

/// Returns the keys of all participants and all keys that encrypt any of the conversation. `None` if there
/// are too many key sets to scan.
fn conversation_keys(view: &dyn StateView, id: &ConversationId) -> Result<Option<BTreeSet<Kid>>, Fault> {
    let participants = data::participants(view, id)?.into_iter();
    let mut kids: BTreeSet<Kid> = participants.map(|row| row.kid).collect();
    let sets = data::head(view, id)?.map_or(0, |head| head.key_sets);
    if sets > KEY_SETS_MAX {
        return Ok(None);
    }
    for number in 0..sets {
        let set = data::key_set(view, id, number)?
            .ok_or_else(|| Fault::broken("a conversation's key set is missing"))?;
        kids.extend(set.refs.as_slice().iter().map(|key| key.kid));
    }
    Ok(Some(kids))
}

fn resumable(error: ApiError) -> ApiError {
    ApiError {
        retry: Retry::AfterMs(RESUME_AFTER_MS),
        ..error
    }
}
