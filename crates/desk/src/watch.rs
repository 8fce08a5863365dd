//! Streams the changes of an inbox. Each response is built when the caller polls for it, so no decrypted entry
//! waits in a buffer while an erasure overtakes it.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::{ConversationIdsOf, HeadOf, HeadRow, ParticipantKind};
use eunoe_crypto::KeyKind;
use eunoe_proto::desk::{Head, InboxFilter, WatchInboxRequest};
use eunoe_types::{ConversationId, ErrorCode, Fault, Incarnation, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;

use super::DeskService;
use super::entry::{Inbox, InboxEntry};
use super::feed::{BATCH, Feed, Found, HEARTBEAT, INTERVAL, Journalled};
use super::position::Position;

/// Maximum conversations that a stream remembers as dropped.
const DROPPED_MAX: usize = 4_096;

/// The changes since the previous response.
#[derive(Default)]
pub struct InboxChanges {
    /// The conversations that changed and match the filter.
    pub entries: Vec<InboxEntry>,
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

struct Watch {
    desk: Arc<DeskService>,
    inbox: Inbox,
    is_heads_only: bool,
    feed: Feed,
    /// When the next response is due even without changes.
    due: Instant,
    /// The conversations that were reported to an agent as removed. Repeating that would reveal their activity.
    dropped: HashSet<ConversationId>,
}

/// The id of a change is the sequence number alone where that suffices, as in the webhooks of earlier releases.
fn head(id: ConversationId, row: &HeadRow, incarnation: Incarnation) -> Head {
    let seq = row.last_seq.0;
    Head {
        conversation_id: id.to_string(),
        head_seq: seq,
        change_id: match (row.revisions, incarnation.0) {
            (0, 0 | 1) => seq.to_string(),
            (revisions, incarnation) => format!("{seq}-{revisions}-{incarnation}"),
        },
    }
}

fn check_heads_only(inbox: &Inbox) -> ApiResult<()> {
    if inbox.reader != Reader::Tenant {
        return Err(ApiError::new(
            ErrorCode::PermissionDenied,
            "ROLE",
            "`heads_only` needs the role platform",
        ));
    }
    let only_purpose = InboxFilter {
        purpose: inbox.filter.purpose.clone(),
        ..InboxFilter::default()
    };
    match inbox.filter == only_purpose {
        true => Ok(()),
        false => Err(ApiError::invalid(
            "filter",
            "must have only a purpose with `heads_only`",
        )),
    }
}

impl DeskService {
    /// Follows an inbox.
    pub async fn watch_inbox(
        self: &Arc<Self>,
        tenant_id: &TenantId,
        caller: &Caller,
        request: WatchInboxRequest,
    ) -> ApiResult<BoxStream<'static, ApiResult<InboxChanges>>> {
        let inbox = Inbox::new(tenant_id, caller, request.filter)?;
        if request.heads_only {
            check_heads_only(&inbox)?;
        }
        let permit = self.tails.acquire(tenant_id, &inbox.reader)?;
        self.context.known_tenant(tenant_id).await?;
        let changes = self.indexed().await?;
        let tenant = self.desk_tenant(tenant_id, &inbox.filter.purpose).await?;
        let mut position = self.watch_position(tenant, changes)?;
        if !request.position.is_empty() {
            let given = Position::decode(&request.position)?;
            self.context
                .check_incarnation(given.incarnation, self.context.groups.last_recovery())?;
            position = given.resumed(position, &self.context.groups)?;
        } else if request.heads_only && request.from_beginning {
            position.changes.fill(0);
        }
        let watch = Watch {
            desk: Arc::clone(self),
            inbox,
            is_heads_only: request.heads_only,
            feed: Feed::new(tenant, position),
            due: Instant::now(),
            dropped: HashSet::new(),
        };
        let responses = stream::try_unfold((watch, permit), |(mut watch, permit)| async move {
            let stopping = watch.desk.context.stopping.clone();
            let next = stopping.run_until_cancelled(Box::pin(watch.next())).await;
            Ok(Some((next.ok_or_else(ApiError::stopping)??, (watch, permit))))
        });
        Ok(responses.boxed())
    }
}

impl Watch {
    async fn next(&mut self) -> ApiResult<InboxChanges> {
        loop {
            let is_due = Instant::now() >= self.due;
            let mut changes = InboxChanges::default();
            if is_due {
                // A node that is cut off fails here, so that the caller resumes elsewhere.
                self.desk.context.barrier_of_all().await?;
            }
            let mut found = Found::new();
            self.feed.read_data(&self.desk, is_due, &mut found).await?;
            let mut ids = BTreeSet::from_iter(self.affected(&mut changes).await?);
            // An inbox reloads instead of following a person's conversations.
            let wanted = if self.is_heads_only {
                Journalled::All
            } else {
                Journalled::Reinstated
            };
            self.feed.read_journal(&self.desk, wanted, &mut found).await?;
            ids.extend(found.into_keys());
            if !is_due && ids.is_empty() && !changes.reload {
                tokio::time::sleep(INTERVAL).await;
                continue;
            }
            self.desk.context.keys.barrier().await?;
            self.desk
                .desk_tenant(&self.inbox.tenant_id, &self.inbox.filter.purpose)
                .await?;
            let erasures = self.desk.watch_position(self.feed.tenant, Vec::new())?.erasures;
            for id in ids {
                self.classify(id, &mut changes).await?;
            }
            // A replica may take seconds to answer, in which an erasure can overtake the entries before.
            if self.desk.context.groups.may_be_remote()
                && self.desk.watch_position(self.feed.tenant, Vec::new())?.erasures != erasures
            {
                changes.reload |= !std::mem::take(&mut changes.entries).is_empty();
            }
            changes.reload &= !self.is_heads_only;
            let has_news = changes.reload
                || !changes.heads.is_empty()
                || !(changes.entries.is_empty() && changes.removed.is_empty() && changes.erased.is_empty());
            if has_news || is_due {
                changes.position = self.feed.position.encode();
                self.due = Instant::now() + HEARTBEAT;
                return Ok(changes);
            }
        }
    }

    /// Advances through the erasures and changes of status, and returns the conversations that they affect. If
    /// those are not all known, it asks for a reload.
    async fn affected(&mut self, changes: &mut InboxChanges) -> ApiResult<Vec<ConversationId>> {
        let groups = &self.desk.context.groups;
        let tenant = self.feed.tenant;
        let position = &mut self.feed.position;
        self.desk
            .context
            .check_incarnation(position.incarnation, groups.last_recovery())?;
        let mut now = self.desk.watch_position(tenant, position.changes.clone())?;
        now.journal = position.journal.or(now.journal);
        let old = std::mem::replace(position, now.clone());
        // The journal has all of that, from the position's first place in it.
        if now == old || (self.is_heads_only && old.journal.is_some()) {
            return Ok(Vec::new());
        }
        let new = usize::try_from(now.erasures - old.erasures).unwrap_or(usize::MAX);
        let (erasures, owners) = groups.control().with_view(|view| {
            let erasures = control::erasures_of(view, &tenant, Some(now.erasures), new.min(BATCH))?;
            Ok::<_, Fault>((erasures, control::rule_changes(view, old.rule_change)?))
        })??;
        changes.reload = new > BATCH || owners.is_none();
        let mut ids = Vec::new();
        let mut people = BTreeSet::new();
        for (_, row) in erasures.into_iter().take(new) {
            match row.kind == KeyKind::Conv.tag() {
                true => ids.push(ConversationId(row.target.0)),
                false => changes.reload = true,
            }
            people.extend((row.kind == KeyKind::Subject.tag()).then_some(row.target));
        }
        for owner in owners.unwrap_or_default() {
            changes.reload |= owner == tenant;
            people.extend(
                groups
                    .key_state(&owner)?
                    .filter(|key| key.parent == Some(tenant))
                    .map(|_| owner),
            );
        }
        changes.reload |= people.len() > BATCH;
        let of_person = |kid| ConversationIdsOf {
            kid,
            after: None,
            rows: BATCH + 1,
        };
        let queries = Vec::from_iter(people.into_iter().take(BATCH).map(of_person));
        for group in groups.data() {
            match group.ask_all(&queries).await {
                Err(error) if error.is_split() => changes.reload = true,
                found => ids.extend(found?.into_iter().flatten()),
            }
        }
        changes.reload |= ids.len() > BATCH;
        ids.truncate(BATCH);
        Ok(ids)
    }

    async fn classify(&mut self, id: ConversationId, changes: &mut InboxChanges) -> ApiResult<()> {
        let desk = &self.desk;
        if !self.is_heads_only && desk.conversations.cached(&id).await?.is_none() {
            // It is already purged, so its participants are no longer known.
            changes.reload = true;
            return Ok(());
        }
        if self.is_heads_only {
            let tenant = desk.context.known_tenant(&self.inbox.tenant_id).await?;
            let purpose = &self.inbox.filter.purpose;
            if desk
                .admitted(&tenant, &Reader::Tenant, &id, purpose)
                .await?
                .is_some()
            {
                let head = desk.context.groups.of(&id).ask(HeadOf(id)).await?;
                let incarnation = desk.context.incarnation(desk.context.groups.recovery_of(&id))?;
                changes
                    .heads
                    .extend(head.map(|row| self::head(id, &row, incarnation)));
            } else if desk.context.keys.key(id.kid())?.is_none() {
                changes.erased.push(id);
            }
            return Ok(());
        }
        // An agent learns only of conversations in which they took part as staff.
        if let Reader::Participant(name) | Reader::Visitor(name) = &self.inbox.reader {
            let tenant = desk.context.known_tenant(&self.inbox.tenant_id).await?;
            let own = desk.gate.participant(&tenant, name, &id).await?;
            if own.is_none_or(|own| own.row.kind == ParticipantKind::Visitor) {
                return Ok(());
            }
        }
        match desk.inbox_entry(&self.inbox, &id).await? {
            Some(entry) => {
                self.dropped.remove(&id);
                changes.entries.push(entry);
            }
            None if desk.context.keys.key(id.kid())?.is_none() => changes.erased.push(id),
            None if self.dropped.contains(&id) => {}
            None => {
                if self.inbox.reader != Reader::Tenant && self.dropped.len() < DROPPED_MAX {
                    self.dropped.insert(id);
                }
                changes.removed.push(id);
            }
        }
        Ok(())
    }
}
