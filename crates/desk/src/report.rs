//! Decides what one watch of entries reports of a changed conversation.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use eunoe_chat::call::caller::Reader;
use eunoe_chat::ledger::buffer::Visit;
use eunoe_chat::ledger::capture::Reading;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ParticipantKind, Viewer};
use eunoe_proto::desk::Head;
use eunoe_types::{ConversationId, Kid, Seq};

use super::DeskService;
use super::entry::{Inbox, InboxEntry, Shown};
use super::latest::{Access, InboxUpdate, Latest, Newest, Unread};
use super::round::Change;

/// Maximum conversations that a stream remembers as dropped.
const DROPPED_MAX: usize = 4_096;
/// Maximum conversations of which a stream remembers what it has sent. Each takes about 150 bytes.
const SENT_MAX: usize = 8_192;

/// The changes since the previous response.
#[derive(Default)]
pub struct InboxChanges {
    /// The conversations that changed and match the filter.
    pub entries: Vec<InboxEntry>,
    /// If the caller asked for them, instead of those that only got a message.
    pub updates: Vec<InboxUpdate>,
    /// With `heads_only`, instead of those: each one's last message.
    pub heads: Vec<Head>,
    /// Those that changed and do not.
    pub removed: Vec<ConversationId>,
    /// Those that were erased.
    pub erased: Vec<ConversationId>,
    /// Whether other entries may be outdated too.
    pub reload: bool,
    /// Where to resume.
    pub position: String,
}

impl InboxChanges {
    pub(crate) fn has_news(&self) -> bool {
        self.reload
            || !self.entries.is_empty()
            || !self.updates.is_empty()
            || !self.heads.is_empty()
            || !self.removed.is_empty()
            || !self.erased.is_empty()
    }
}

/// What a stream last sent of a conversation.
#[derive(Clone, Copy)]
struct Sent {
    /// See [`Route::revised`](eunoe_core::data::Route::revised). It is no later than what was sent.
    revised: u64,
    /// The reader's place in it. Only a change of the route or of the reader's keys changes that.
    viewer: Viewer,
    head: Seq,
    unread: Unread,
    /// The assignee's key, if the filter names them.
    named: Option<Kid>,
}

/// A conversation that got one message since it was sent.
#[derive(Clone, Copy)]
struct OneMore<'a> {
    sent: Sent,
    newest: &'a Newest,
}

/// The state of one stream.
pub(crate) struct Reporter {
    wants_updates: bool,
    /// The conversations that were reported to an agent as removed. Repeating that would reveal their activity.
    dropped: HashSet<ConversationId>,
    sent: BTreeMap<ConversationId, Sent>,
    /// `sent` holds only for these.
    reader_keys: ReaderKeys,
    /// The control group's last entry before they were read.
    resolved_at: Option<u64>,
    /// That of the last update in the current response.
    last_visit: Option<Arc<Visit>>,
}

/// The keys of an agent and of those linked to them.
#[derive(Default, PartialEq, Eq)]
struct ReaderKeys {
    all: Vec<Kid>,
    /// Those whose erasure is waiting.
    waiting: Vec<Kid>,
}

impl Reporter {
    pub(crate) fn new(wants_updates: bool) -> Self {
        Self {
            wants_updates,
            dropped: HashSet::new(),
            sent: BTreeMap::new(),
            reader_keys: ReaderKeys::default(),
            resolved_at: None,
            last_visit: None,
        }
    }

    /// The caller discards its entries.
    pub(crate) fn forget_all(&mut self) {
        self.sent.clear();
    }

    /// Returns the keys of the person without whom no conversation is reported, if there is one. It forgets the reader's
    /// places if their keys in use or their waiting ones have changed. Pass the control group's barrier after reading the
    /// changes, or a new key may be missing.
    pub(crate) async fn start_response(
        &mut self,
        desk: &DeskService,
        inbox: &Inbox,
    ) -> ApiResult<Option<Vec<Kid>>> {
        self.last_visit = None;
        let tenant = desk.context.known_tenant(&inbox.tenant_id).await?;
        let name = match &inbox.reader {
            Reader::Participant(name) | Reader::Visitor(name) => name,
            Reader::Tenant if self.wants_updates && !inbox.filter.assignee.is_empty() => {
                let keys = desk
                    .gate
                    .resolve(&tenant, &inbox.filter.assignee, Reach::Named)?
                    .all();
                // The conversations of an erased assignee are still to be removed.
                return Ok(Some(keys).filter(|keys| !keys.is_empty()));
            }
            Reader::Tenant => return Ok(None),
        };
        let control_index = Some(desk.context.control_index());
        if self.resolved_at != control_index {
            let keys = desk.gate.resolve(&tenant, name, Reach::Linked)?;
            let keys = ReaderKeys {
                all: keys.all(),
                waiting: keys.waiting().to_vec(),
            };
            if keys != self.reader_keys {
                self.reader_keys = keys;
                self.forget_all();
            }
            self.resolved_at = control_index;
        }
        Ok(Some(self.reader_keys.all.clone()))
    }

    /// Adds a change to a response.
    pub(crate) async fn report(
        &mut self,
        desk: &DeskService,
        inbox: &Inbox,
        id: ConversationId,
        change: &Change,
        changes: &mut InboxChanges,
    ) -> ApiResult<()> {
        let shared = change.newest.upgrade().unwrap_or_default();
        let sent = self.sent.remove(&id).filter(|_| change.number.is_some());
        let mut one_more = None;
        if let Some(sent) =
            sent.filter(|sent| change.route.is_some_and(|route| route.revised == sent.revised))
            && let Some(newest) = shared
                .prepared
                .get_or_try_init(|| desk.newest(id, shared.applied.clone()))
                .await?
            && newest.revised == sent.revised
        {
            // The entry was read after this change.
            if newest.seq <= sent.head && self.wants_updates {
                self.remember(id, sent);
                return Ok(());
            }
            one_more = (newest.seq.0 == sent.head.0 + 1).then_some(OneMore { sent, newest });
        }
        if let Some(one_more) = one_more.filter(|_| self.wants_updates)
            && let Some(update) = update(desk, inbox, id, one_more, &mut self.last_visit).await?
        {
            let sent = Sent {
                head: update.head,
                unread: update.unread,
                ..one_more.sent
            };
            self.remember(id, sent);
            changes.updates.push(update);
        } else if let Some(shown) = self.shown_or_removed(desk, inbox, id, changes).await? {
            let latest = latest(desk, &shown, one_more).await?;
            if let Some(route) = change.route {
                let sent = Sent {
                    revised: route.revised,
                    viewer: shown.access.read.viewer(),
                    head: shown.conversation.head,
                    unread: latest.unread,
                    named: shown.named,
                };
                self.remember(id, sent);
            }
            changes.entries.push(shown.with(latest));
        }
        Ok(())
    }

    fn remember(&mut self, id: ConversationId, sent: Sent) {
        self.sent.insert(id, sent);
        if self.sent.len() > SENT_MAX {
            // Ids are random, so this is as good as any.
            self.sent.pop_first();
        }
    }

    /// Returns a conversation if the inbox shows it, or else adds its absence to the response if the caller may know of it.
    async fn shown_or_removed(
        &mut self,
        desk: &DeskService,
        inbox: &Inbox,
        id: ConversationId,
        changes: &mut InboxChanges,
    ) -> ApiResult<Option<Shown>> {
        if desk.conversations.cached(&id).await?.is_none() {
            // It is already purged, so its participants are no longer known.
            changes.reload = true;
            return Ok(None);
        }
        // An agent learns only of conversations in which they took part as staff.
        if let Reader::Participant(name) | Reader::Visitor(name) = &inbox.reader {
            let tenant = desk.context.known_tenant(&inbox.tenant_id).await?;
            let own = desk.gate.participant(&tenant, name, &id).await?;
            if own.is_none_or(|own| own.row.kind == ParticipantKind::Visitor) {
                return Ok(None);
            }
        }
        let shown = desk.shown(inbox, &id, Reading::Subscribed).await?;
        if shown.is_some() {
            self.dropped.remove(&id);
        } else if desk.context.keys.key(id.kid())?.is_none() {
            changes.erased.push(id);
        } else if !self.dropped.contains(&id) {
            if inbox.reader != Reader::Tenant && self.dropped.len() < DROPPED_MAX {
                self.dropped.insert(id);
            }
            changes.removed.push(id);
        }
        Ok(shown)
    }
}

/// Passes the policy gate again. The filter still matches, because only a message was added.
async fn update(
    desk: &DeskService,
    inbox: &Inbox,
    id: ConversationId,
    one_more: OneMore<'_>,
    last_visit: &mut Option<Arc<Visit>>,
) -> ApiResult<Option<InboxUpdate>> {
    let tenant = desk.context.known_tenant(&inbox.tenant_id).await?;
    let Some(cached) = desk.in_use(&tenant, &id).await? else {
        return Ok(None);
    };
    drop(tenant);
    let Some(read) = desk
        .gate
        .read_as(one_more.sent.viewer, cached, &inbox.filter.purpose)
        .await?
    else {
        return Ok(None);
    };
    if let Some(kid) = one_more.sent.named
        && !(desk.context.groups.is_in_use(kid)?
            && desk.may_look_up(read.conversation().tenant(), kid, read.purpose())?)
    {
        return Ok(None);
    }
    *last_visit = match last_visit {
        Some(last) => Some(last.of_another(&read)),
        None => {
            desk.ledger
                .visit_conversation(&inbox.tenant_id, &inbox.caller, &read)
                .await?
        }
    };
    let access = Access {
        visit: last_visit.clone(),
        read,
        reading: Reading::Subscribed,
    };
    desk.update(&access, one_more.newest, one_more.sent.unread)
}

async fn latest(desk: &DeskService, shown: &Shown, one_more: Option<OneMore<'_>>) -> ApiResult<Latest> {
    let head = shown.conversation.head;
    if let Some(OneMore { sent, newest }) = one_more.filter(|it| it.newest.seq == head)
        && let Some(update) = desk.update(&shown.access, newest, sent.unread)?
    {
        return Ok(Latest {
            preview: Some(update.preview),
            unread: update.unread,
        });
    }
    desk.latest(&shown.access, head, shown.viewer).await
}
