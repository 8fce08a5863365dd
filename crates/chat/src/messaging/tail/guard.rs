//! Ends a stream of a conversation's content as soon as this node fences a key that encrypts any of that
//! conversation. Content that was decrypted but not yet delivered is dropped (docs/design/erasure.md, rule
//! R5). The caller resumes after the fence. A restriction or the end of a purpose ends the stream in the same
//! way.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, KeyState, KeyStateRow};
use eunoe_core::data::{ConversationKeys, KeysAfter};
use eunoe_types::{ErrorCode, Fault, Kid, Retry, TenantId};
use futures::stream::{BoxStream, Stream, StreamExt as _};

use super::checked::{Checked, FENCES, epoch_of, last_applied};
use super::inbox::Signal;
use super::known_keys::KnownKeys;
use super::live::LiveMessage;
use super::shown_keys::ShownKeys;
use crate::call::caller::Caller;
use crate::cipher::decrypt::MessageView;
use crate::gate::permit;
use crate::gate::permitted_read::PermittedRead;
use crate::messaging::ChatService;
use crate::storage::cache::CachedConversation;
use crate::storage::encrypted::EncryptedPage;
use crate::storage::reach::{Reach, Waiting};

/// Delay after which the caller should resume an ended stream.
const RESUME_AFTER_MS: u64 = 10;

/// Beyond this many changes, checking a conversation's keys is cheaper than reading the changes. An idle
/// subscription can be thousands of changes behind.
const LOOKUPS_MAX: usize = 8;

/// A conversation that a stream serves.
pub(super) struct Watched {
    pub(super) chat: Arc<ChatService>,
    pub(super) read: PermittedRead,
    pub(super) keys: Arc<KnownKeys>,
    /// The part of them that concerns a visitor. `None` if all do.
    shown: Option<ShownKeys>,
    /// Whether content was withheld or fenced at the start. Any change of its rules then ends the stream.
    pub(super) has_placeholders: bool,
    /// The control group's applied index at the start.
    since: u64,
}

/// Watches the keys of one conversation for a download.
pub(crate) struct ErasureGuard(Watched, Checked);

impl ErasureGuard {
    /// Starts watching from now. Call this after reading the keys of what the stream serves, and before decrypting.
    pub(crate) async fn new(chat: Arc<ChatService>, read: PermittedRead) -> ApiResult<Self> {
        let (watched, checked) = Watched::start(chat, read, Arc::default())?;
        watched
            .learn_all(|answer| drop(watched.keys.extend(answer)))
            .await?;
        Ok(Self(watched, checked))
    }

    /// The read that the stream serves.
    pub(crate) fn read(&self) -> &PermittedRead {
        &self.0.read
    }

    /// Wraps a stream so that it drops content decrypted before a fence.
    pub(crate) fn guard_stream<T: Send + 'static>(
        self,
        events: impl Stream<Item = ApiResult<T>> + Send + 'static,
    ) -> BoxStream<'static, ApiResult<T>> {
        let guarded = events.scan((self, false), |(Self(watched, checked), ended), event| {
            if *ended {
                return std::future::ready(None);
            }
            let verdict = watched.check(checked);
            *ended = verdict.is_err();
            std::future::ready(Some(verdict.and(event)))
        });
        guarded.boxed()
    }
}

impl Watched {
    /// Starts watching from now. Call this before decrypting anything for the stream.
    pub(super) fn start(
        chat: Arc<ChatService>,
        read: PermittedRead,
        keys: Arc<KnownKeys>,
    ) -> ApiResult<(Self, Checked)> {
        let checked = Checked::now(chat.hub.alerts(), &chat.context.groups, &chat.gate.cache)?;
        let since = chat.context.control_index();
        Ok((
            Self {
                chat,
                read,
                keys,
                shown: None,
                has_placeholders: false,
                since,
            },
            checked,
        ))
    }

    /// Returns the query for the conversation's keys that are not known yet.
    pub(super) fn keys_query(&self) -> KeysAfter {
        self.keys.query(self.conversation().id)
    }

    /// Reads those keys, and passes each part to `learn`, which adds it to the known ones.
    pub(super) async fn learn_all(&self, learn: impl Fn(&ConversationKeys)) -> ApiResult<()> {
        let group = self.chat.context.groups.of(&self.conversation().id);
        loop {
            let answer = group.ask(self.keys_query()).await?;
            learn(&answer);
            if !answer.has_more {
                self.note_visitor();
                return Ok(());
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Ignores the keys that only private notes use from now on. `public_sets` is the number of the conversation's key
    /// sets at a time when it had no note.
    pub(super) async fn ignore_notes(&mut self, public_sets: Option<u32>) -> ApiResult<()> {
        let known = self.keys.kids();
        self.shown = match public_sets == Some(self.keys.key_sets()) {
            _ if self.keys.is_incomplete() => None,
            true => Some(ShownKeys::all_of(known)),
            false => {
                let id = self.conversation().id;
                let group = self.chat.context.groups.of(&id);
                Box::pin(ShownKeys::read(group, id, self.read.viewer())).await?
            }
        };
        Ok(())
    }

    fn is_shown(&self, kid: &Kid) -> bool {
        let shown = self.shown.as_ref();
        shown.is_none_or(|shown| shown.contains(kid) || self.keys.is_participant(kid))
    }

    /// Returns the known keys that concern the reader.
    pub(super) fn kids(&self) -> Vec<Kid> {
        let mut kids = self.keys.kids();
        kids.retain(|kid| self.is_shown(kid));
        kids
    }

    /// Whether what the reader sees uses a key, or may use it.
    fn may_use(&self, kid: &Kid) -> bool {
        self.keys.may_use(kid) && self.is_shown(kid)
    }

    /// Makes the policy check follow a visitor who is among the known keys.
    pub(super) fn note_visitor(&self) {
        self.conversation().note_visitor(self.keys.first_visitor());
    }

    pub(super) fn conversation(&self) -> &CachedConversation {
        self.read.conversation()
    }

    fn check_purpose(&self) -> ApiResult<()> {
        self.chat
            .gate
            .check_purpose(self.conversation(), self.read.purpose())
    }

    /// Like [`check`](Self::check), but skips the changes that the screen found to be unrelated.
    pub(super) fn check_screened(&self, checked: &mut Checked, signal: &Signal) -> ApiResult<()> {
        let hub = &self.chat.hub;
        // The screen marks subscriptions before it advances, so read in the opposite order.
        let screened = hub.screened();
        if signal.take_suspicion() {
            // Even without a new alert: the screen may have read a fence before its alert, and marks only once.
            return self.check_state(checked);
        }
        *checked = checked.max(screened);
        self.check(checked)
    }

    /// Fails if the stream must end because of what has changed since `checked`, and advances that.
    fn check(&self, checked: &mut Checked) -> ApiResult<()> {
        match self.chat.hub.alerts() == checked.alerts {
            true => Ok(()),
            false => self.check_state(checked),
        }
    }

    fn check_state(&self, checked: &mut Checked) -> ApiResult<()> {
        // Before the check, so that a fence in between counts as a new alert.
        checked.alerts = self.chat.hub.alerts();
        let context = &self.chat.context;
        let conversation = self.conversation();
        let started = context.incarnation(conversation.recovery)?;
        context.check_incarnation(started, context.groups.recovery_of(&conversation.id))?;
        self.check_rules(checked)?;
        match self.is_affected(checked)? {
            true => Err(resumable(ApiError::new(
                ErrorCode::Aborted,
                "ERASED_MEANWHILE",
                "part of the conversation was erased; resume from the last position",
            ))),
            false => Ok(()),
        }
    }

    fn check_rules(&self, checked: &mut Checked) -> ApiResult<()> {
        // Read this first. The cache reflects all changes up to it, but the list may already have later ones.
        let before = checked.rule_change;
        let last = *self.chat.gate.cache.last_change();
        if last == before {
            return Ok(());
        }
        checked.rule_change = last;
        self.check_purpose()?;
        if self.has_new_link()? || (self.has_placeholders && self.rules_changed_after(self.since)?) {
            return Err(policy_changed());
        }
        if last.saturating_sub(before) > LOOKUPS_MAX as u64 && !self.any_key_withholds(0)? {
            return Ok(());
        }
        let control = self.chat.context.groups.control();
        let is_affected = match control.with_view(|view| control::rule_changes(view, before))?? {
            Some(mut owners) => {
                owners.retain(|kid| *kid == self.conversation().tenant() || self.may_use(kid));
                self.any_withholds(owners, 0)?
            }
            None => self.withheld_after(0)?,
        };
        match is_affected {
            true => Err(policy_changed()),
            false => Ok(()),
        }
    }

    /// Returns whether two people of the conversation may have been linked since the start. A member of staff may then
    /// have become its visitor, who sees no notes.
    fn has_new_link(&self) -> ApiResult<bool> {
        let viewer = self.read.viewer();
        if viewer.member.is_none() || viewer.is_visitor {
            return Ok(false);
        }
        let rules = self.chat.gate.rules(self.conversation().tenant())?;
        for kid in self.kids() {
            let status = self.chat.gate.status(&rules, kid)?;
            if status.is_some_and(|it| it.written.index > self.since && !it.status.person.is_empty()) {
                let linked = Reach::Linked
                    .of(&self.chat.context.groups, &[kid])?
                    .without_waiting(Waiting::NotServed);
                if linked.iter().any(|other| *other != kid && self.may_use(other)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns whether any of these keys has a status, or a policy, that withholds data and was written after a
    /// control group index.
    pub(super) fn any_withholds(
        &self,
        kids: impl IntoIterator<Item = Kid>,
        control_index: u64,
    ) -> ApiResult<bool> {
        let rules = self.chat.gate.rules(self.conversation().tenant())?;
        let is_lost = |name: &String| {
            rules.removed_purpose(name).is_some()
                || rules.settings.consent_floors.iter().any(|it| it.purpose == *name)
        };
        let lost_purpose =
            rules.settings_index > control_index && self.conversation().purposes.iter().any(is_lost);
        for kid in kids {
            if lost_purpose && kid == self.conversation().tenant() {
                return Ok(true);
            }
            let status = self.chat.gate.status(&rules, kid)?;
            if status.is_some_and(|it| it.written.index > control_index && permit::withholds_any(&it.status))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether any of the conversation was, or may have been, withheld after a control group index.
    pub(super) fn withheld_after(&self, control_index: u64) -> ApiResult<bool> {
        Ok(self.chat.gate.rules(self.conversation().tenant())?.is_active
            && self.any_key_withholds(control_index)?)
    }

    /// Like [`Self::any_withholds`], for all people of the conversation. True if they cannot be listed.
    fn any_key_withholds(&self, control_index: u64) -> ApiResult<bool> {
        let kids = self.kids().into_iter().chain([self.conversation().tenant()]);
        Ok(self.keys.is_incomplete() || self.any_withholds(kids, control_index)?)
    }

    /// Decrypts what the policy permits of a page. Pass the control barrier first.
    pub(super) async fn decrypt(
        &self,
        page: impl Into<EncryptedPage>,
        live: Option<&LiveMessage>,
        tenant: &TenantId,
        caller: &Caller,
    ) -> ApiResult<Vec<MessageView>> {
        let page = page.into();
        let visit = self
            .chat
            .ledger
            .visit_conversation(tenant, caller, &self.read)
            .await?;
        if let Some(shown) = &self.shown {
            shown.add(&page);
        }
        self.check_purpose()?;
        let page = self.chat.gate.permit_page(&self.read, page)?;
        self.chat
            .ledger
            .note_delivery(visit.as_ref(), self.conversation(), &page)?;
        let id = &self.conversation().id;
        let messages = match live {
            Some(live) => live.decryption.decrypt(&self.chat.cipher, id, &page)?,
            // A damaged draft says nothing about this node's state, so it must not stop the node.
            None if page.draft.is_some() => self.chat.cipher.decrypt_page(id, &page).unwrap_or_default(),
            None => self.chat.cipher.decrypt_page(id, &page)?,
        };
        // A visitor who is linked to the reader may have joined since the start, and then the reader sees no notes.
        if self.read.viewer().member.is_some() && messages.iter().any(|it| it.is_private) {
            let tenant = self.chat.context.known_tenant(tenant).await?;
            let viewer = Box::pin(self.chat.gate.viewer(&tenant, &caller.reader()?, id)).await?;
            if viewer.is_some_and(|it| it.is_visitor) {
                return Err(policy_changed());
            }
        }
        Ok(messages)
    }

    /// Returns whether a key that encrypts any of the conversation was fenced since the last call.
    fn is_affected(&self, checked: &mut Checked) -> ApiResult<bool> {
        let control = self.chat.context.groups.control();
        // Later fences are read again next time: until the keyring has them, a key may still be learnt and used.
        let mut after = checked.fence;
        let applied = last_applied(control);
        checked.fence = checked.fence.max(applied);
        loop {
            let fences = control.with_view(|view| control::fenced(view, Some(&after), FENCES))??;
            let Some(last) = fences.last() else { break };
            after = *last;
            let common_keys = self.common_keys();
            if fences
                .iter()
                .any(|fence| common_keys.contains(&fence.kid) || self.may_use(&fence.kid))
            {
                return Ok(true);
            }
        }
        let before = checked.epoch;
        let epoch = control.with_view(epoch_of)??;
        checked.epoch = epoch;
        // Fences of an ended epoch may have been missed, so check the keys' states instead.
        Ok(epoch != before
            && self.has_key_where(
                |key| matches!(key.state, KeyState::Erased { epoch: erased_after } if erased_after >= before),
            )?)
    }

    /// Returns the conversation's keys that are fenced now.
    pub(super) fn fenced_keys(&self) -> Vec<Kid> {
        let all = self.kids().into_iter().chain(self.common_keys());
        all.filter(|kid| self.chat.context.keys.is_fenced(kid)).collect()
    }

    /// Removes the keys that are no longer fenced, and returns whether one of them is in use again.
    pub(super) fn take_reinstated(&self, fenced: &mut Vec<Kid>) -> bool {
        let context = &self.chat.context;
        let ended = Vec::from_iter(fenced.extract_if(.., |kid| !context.keys.is_fenced(kid)));
        ended
            .into_iter()
            .any(|kid| context.groups.is_in_use(kid).unwrap_or(false))
    }

    /// Returns the keys that all of the conversation's content needs, regardless of author.
    pub(super) fn common_keys(&self) -> [Kid; 3] {
        [
            self.conversation().id.kid(),
            self.conversation().principal,
            self.conversation().tenant(),
        ]
    }

    /// Returns whether any of the conversation was, or may have been, encrypted under a key whose state
    /// matches.
    fn has_key_where(&self, predicate: impl Fn(&KeyStateRow) -> bool) -> ApiResult<bool> {
        if self.keys.is_incomplete() {
            return Ok(true);
        }
        let mut kids = self.kids();
        kids.extend(self.common_keys());
        let control = self.chat.context.groups.control();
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
    pub(super) fn erased_after(&self, control_index: u64) -> ApiResult<bool> {
        self.has_key_where(|key| match key.state {
            KeyState::Active => false,
            KeyState::Fenced { index, .. } => index > control_index,
            // Ignore retention buckets: they expire daily in an old conversation, and would be reported
            // indefinitely.
            KeyState::Erased { .. } => key.bucket.is_none(),
        })
    }
}

fn resumable(error: ApiError) -> ApiError {
    ApiError {
        retry: Retry::AfterMs(RESUME_AFTER_MS),
        ..error
    }
}

fn policy_changed() -> ApiError {
    let message = "part of the conversation is withheld now, or no longer; resume from the last position";
    resumable(ApiError::new(ErrorCode::Aborted, "POLICY_CHANGED", message))
}
