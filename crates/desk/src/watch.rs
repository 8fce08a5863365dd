//! Streams the changes of an inbox. Each response is built when the caller polls for it, so no decrypted entry
//! waits in a buffer while an erasure overtakes it.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::QueryError;
use eunoe_core::control;
use eunoe_core::data::{ChangesAfter, ConversationIdsOf, HeadOf, ParticipantKind};
use eunoe_crypto::KeyKind;
use eunoe_proto::desk::{InboxFilter, WatchInboxRequest};
use eunoe_types::{
    ConversationId, DecodeError, Decoder, Encoder, ErrorCode, Fault, Incarnation, Kid, Seq, TenantId, limits,
};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;

use super::entry::{Inbox, InboxEntry};
use super::{DeskService, index};

/// Interval at which a stream looks for changes.
const INTERVAL: Duration = Duration::from_millis(100);
/// Idle time after which an empty response is sent.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// Maximum changed conversations per response, and per erasure or status that is followed up.
const BATCH: usize = 32;
/// Maximum conversations that a stream remembers as dropped.
const DROPPED_MAX: usize = 4_096;

/// The changes since the previous response.
#[derive(Default)]
pub struct InboxChanges {
    /// The conversations that changed and match the filter.
    pub entries: Vec<InboxEntry>,
    /// With `heads_only`, instead of those: each one's last message.
    pub heads: Vec<(ConversationId, Seq)>,
    /// Those that changed and do not.
    pub removed: Vec<ConversationId>,
    /// Those that were erased.
    pub erased: Vec<ConversationId>,
    /// Whether other entries may be outdated too.
    pub reload: bool,
    /// Where to resume.
    pub position: String,
}

/// What a watcher has seen. The numbers are the same on every node.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Position {
    incarnation: Incarnation,
    /// The number of the tenant's erasures.
    erasures: u64,
    /// The last change of any policy or status.
    rule_change: u64,
    /// The last change in each data group, in the order of their ids.
    changes: Vec<u64>,
}

impl Position {
    pub(crate) fn encode(&self) -> String {
        let mut e = Encoder::new();
        e.u8(1)
            .varint(self.incarnation.0.into())
            .varint(self.erasures)
            .varint(self.rule_change);
        e.varint(self.changes.len() as u64);
        for number in &self.changes {
            e.varint(*number);
        }
        URL_SAFE_NO_PAD.encode(e.finish())
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes.strip_prefix(&[1]).ok_or(DecodeError::Range)?);
        let position = Self {
            incarnation: Incarnation(d.varint_u32()?),
            erasures: d.varint()?,
            rule_change: d.varint()?,
            changes: d.list(limits::DATA_GROUPS_MAX as usize, Decoder::varint)?,
        };
        d.finish().map(|()| position)
    }

    /// Whether it was issued no later than `now`, for the same groups.
    fn precedes(&self, now: &Self) -> bool {
        self.changes.len() == now.changes.len()
            && self.erasures <= now.erasures
            && self.rule_change <= now.rule_change
            && self.changes.iter().zip(&now.changes).all(|(own, now)| own <= now)
    }
}

struct Watch {
    desk: Arc<DeskService>,
    inbox: Inbox,
    is_heads_only: bool,
    tenant: Kid,
    position: Position,
    /// For each remote group, a change of any tenant up to which all of this one are read.
    drained: Vec<u64>,
    /// When the next response is due even without changes.
    due: Instant,
    /// The conversations that were reported to an agent as removed. Repeating that would reveal their activity.
    dropped: HashSet<ConversationId>,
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
    pub(crate) fn watch_position(&self, tenant: Kid, changes: Vec<u64>) -> ApiResult<Position> {
        let (newest, rule_change) = self.context.groups.control().with_view(|view| {
            Ok::<_, Fault>((
                control::erasures_of(view, &tenant, None, 1)?,
                control::last_rule_change(view)?,
            ))
        })??;
        Ok(Position {
            incarnation: self.context.incarnation(self.context.groups.last_recovery())?,
            erasures: newest.first().map_or(0, |(_, row)| row.number + 1),
            rule_change,
            changes,
        })
    }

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
            let invalid = || ApiError::invalid("position", "must be a position of this inbox");
            let given = URL_SAFE_NO_PAD
                .decode(&request.position)
                .ok()
                .and_then(|bytes| Position::decode(&bytes).ok());
            let mut given = given.ok_or_else(invalid)?;
            let map = self.context.groups.shards();
            index::extend(&map, &mut given.changes);
            index::extend(&map, &mut position.changes);
            self.context
                .check_incarnation(given.incarnation, self.context.groups.last_recovery())?;
            position = Some(given)
                .filter(|given| given.precedes(&position))
                .ok_or_else(invalid)?;
        }
        let watch = Watch {
            desk: Arc::clone(self),
            inbox,
            is_heads_only: request.heads_only,
            tenant,
            drained: position.changes.clone(),
            position,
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
            let mut ids = BTreeSet::new();
            while let Err(error) = self.changed(is_due, &mut ids).await {
                error.is_split().then_some(()).ok_or(error)?;
            }
            ids.extend(self.affected(&mut changes).await?);
            if !is_due && ids.is_empty() && !changes.reload {
                tokio::time::sleep(INTERVAL).await;
                continue;
            }
            self.desk.context.keys.barrier().await?;
            self.desk
                .desk_tenant(&self.inbox.tenant_id, &self.inbox.filter.purpose)
                .await?;
            let erasures = self.desk.watch_position(self.tenant, Vec::new())?.erasures;
            for id in ids {
                self.classify(id, &mut changes).await?;
            }
            // A replica may take seconds to answer, in which an erasure can overtake the entries before.
            if self.desk.context.groups.may_be_remote()
                && self.desk.watch_position(self.tenant, Vec::new())?.erasures != erasures
            {
                changes.reload |= !std::mem::take(&mut changes.entries).is_empty();
            }
            changes.reload &= !self.is_heads_only;
            let has_news = changes.reload
                || !changes.heads.is_empty()
                || !(changes.entries.is_empty() && changes.removed.is_empty() && changes.erased.is_empty());
            if has_news || is_due {
                changes.position = self.position.encode();
                self.due = Instant::now() + HEARTBEAT;
                return Ok(changes);
            }
        }
    }

    /// Advances through the data groups' changes, and adds their conversations to `ids`.
    async fn changed(&mut self, is_due: bool, ids: &mut BTreeSet<ConversationId>) -> Result<(), QueryError> {
        let groups = index::by_id(&self.desk.context.groups, &mut self.position.changes);
        // A new group has been read up to its position.
        self.drained.extend(&self.position.changes[self.drained.len()..]);
        let rows = BATCH.div_ceil(groups.len());
        for ((group, after), drained) in groups
            .into_iter()
            .zip(&mut self.position.changes)
            .zip(&mut self.drained)
        {
            let last = self.desk.polls.last_change(group, INTERVAL).await?;
            if last.is_some_and(|last| last <= *drained) && !is_due {
                continue;
            }
            let changes = group
                .ask(ChangesAfter {
                    tenant: self.tenant,
                    after: *after,
                    rows,
                })
                .await?;
            if changes.len() < rows {
                *drained = last.unwrap_or_default();
            }
            for (number, id) in changes {
                *after = number;
                ids.insert(id);
            }
        }
        Ok(())
    }

    /// Advances through the erasures and changes of status, and returns the conversations that they affect. If
    /// those are not all known, it asks for a reload.
    async fn affected(&mut self, changes: &mut InboxChanges) -> ApiResult<Vec<ConversationId>> {
        let groups = &self.desk.context.groups;
        let tenant = self.tenant;
        let now = self.desk.watch_position(tenant, self.position.changes.clone())?;
        self.desk
            .context
            .check_incarnation(self.position.incarnation, groups.last_recovery())?;
        let old = std::mem::replace(&mut self.position, now.clone());
        if now == old {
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
        if desk.conversations.cached(&id).await?.is_none() {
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
                changes.heads.extend(head.map(|head| (id, head.last_seq)));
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
