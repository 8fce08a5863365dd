//! Streams the changes of an inbox. Each response is built when the caller polls for it, so no decrypted entry
//! waits in a buffer while an erasure overtakes it.

use std::ops::Bound;
use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::messaging::AppliedChanges;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{HeadOf, HeadRow};
use eunoe_proto::desk::{Head, InboxFilter, WatchInboxRequest};
use eunoe_types::{ConversationId, ErrorCode, Incarnation, Kid, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};

use tokio::time::{Instant, sleep, timeout_at};

use super::DeskService;
use super::entry::Inbox;
use super::feed::{BATCH, HEARTBEAT, INTERVAL};
use super::follower::{Followers, Following, Next};
use super::position::Position;
use super::report::{InboxChanges, Reporter};
use super::round::{Change, Round};
use super::rounds::Rounds;
use super::turns::Turns;

/// The most conversations that one response looks at. Fewer if it has [`BATCH`] whole entries.
const EXAMINED_MAX: usize = 128;

/// Opens the streams of inboxes.
pub struct InboxWatches {
    desk: Arc<DeskService>,
    followers: Arc<Followers>,
    turns: Arc<Turns>,
}

struct Watch {
    desk: Arc<DeskService>,
    followers: Arc<Followers>,
    turns: Arc<Turns>,
    inbox: Inbox,
    /// `None` with `heads_only`.
    reporter: Option<Reporter>,
    /// Reads the rounds that no follower has.
    own: Rounds,
    following: Option<Following>,
    /// The end of the last round that was reported completely.
    reported: Position,
    unfinished: Option<Progress>,
    /// When the next response is due even without changes.
    due: Instant,
}

/// A round that is being reported. It may take several responses.
struct Progress {
    round: Arc<Round>,
    /// The last of its conversations that was handled.
    after: Option<ConversationId>,
    /// Whether it ends with a response even without changes.
    is_heartbeat: bool,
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

impl InboxWatches {
    pub(crate) fn new(desk: Arc<DeskService>) -> Self {
        Self {
            desk,
            followers: Arc::default(),
            turns: Arc::new(Turns::new()),
        }
    }

    /// Follows an inbox.
    #[boxed]
    pub async fn watch_inbox(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        request: WatchInboxRequest,
    ) -> ApiResult<BoxStream<'static, ApiResult<InboxChanges>>> {
        let desk = &self.desk;
        let inbox = Inbox::new(tenant_id, caller, request.filter)?;
        if request.heads_only {
            check_heads_only(&inbox)?;
        }
        let permit = desk.tails.acquire(tenant_id, &inbox.reader)?;
        desk.context.known_tenant(tenant_id).await?;
        let changes = desk.indexed().await?;
        let tenant = desk.desk_tenant(tenant_id, &inbox.filter.purpose).await?;
        let mut position = desk.watch_position(tenant, changes)?;
        if !request.position.is_empty() {
            let given = Position::decode(&request.position)?;
            desk.context.check_cluster(given.cluster)?;
            desk.context
                .check_incarnation(given.incarnation, desk.context.groups.last_recovery())?;
            position = given.resumed(position, &desk.context.groups)?;
        } else if request.heads_only && request.from_beginning {
            position.changes.fill(0);
        }
        let watch = Watch {
            desk: Arc::clone(desk),
            followers: Arc::clone(&self.followers),
            turns: Arc::clone(&self.turns),
            inbox,
            reporter: (!request.heads_only).then(|| Reporter::new(request.updates)),
            own: match request.heads_only {
                true => Rounds::of_heads(tenant, position.clone()),
                false => Rounds::of_entries(tenant, position.clone()),
            },
            following: None,
            reported: position,
            unfinished: None,
            due: Instant::now(),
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
            let mut progress = match self.unfinished.take() {
                Some(progress) => {
                    tokio::task::yield_now().await;
                    progress
                }
                None => self.next_round().await?,
            };
            let mut changes = self.report(&mut progress).await?;
            let is_finished = progress.after.as_ref() == progress.round.changes.keys().next_back();
            let is_due = is_finished && progress.is_heartbeat;
            match is_finished {
                true => self.reported.clone_from(&self.own.feed.position),
                false => self.unfinished = Some(progress),
            }
            if changes.has_news() || is_due {
                changes.position = self.reported.encode();
                self.due = Instant::now() + HEARTBEAT;
                return Ok(changes);
            }
        }
    }

    /// Waits for a round that has changes or is due, and moves the own position to its end.
    async fn next_round(&mut self) -> ApiResult<Progress> {
        loop {
            let is_heartbeat = Instant::now() >= self.due;
            let position = &mut self.own.feed.position;
            let following = self.following.as_mut().filter(|_| !is_heartbeat);
            let round = match following.map(|following| (following.next(position), following)) {
                Some((Next::Round(round), _)) => {
                    position.advance_to(&round.to);
                    round
                }
                Some((Next::Nothing, following)) => {
                    let _changed_or_due = timeout_at(self.due, following.changed()).await;
                    continue;
                }
                Some((Next::Unknown, _)) | None => {
                    let round = self.read_own_round(is_heartbeat).await?;
                    if round.is_empty() && !is_heartbeat {
                        sleep(INTERVAL).await;
                    }
                    Arc::new(round)
                }
            };
            if !round.is_empty() || is_heartbeat {
                return Ok(Progress {
                    round,
                    after: None,
                    is_heartbeat,
                });
            }
        }
    }

    /// Also joins the tenant's follower, once this watch has caught up.
    async fn read_own_round(&mut self, is_heartbeat: bool) -> ApiResult<Round> {
        if is_heartbeat {
            // A node that is cut off fails here, so that the caller resumes elsewhere.
            self.desk.context.barrier_of_all().await?;
        }
        self.following.take_if(|it| it.has_failed());
        let followed = self.following.as_ref().and_then(Following::journal_place);
        let round = self
            .own
            .next(&self.desk, is_heartbeat, &AppliedChanges::default())
            .await?;
        if round.is_at_end && self.reporter.is_some() {
            let feed = &mut self.own.feed;
            // The journal has no entry in between, although the places may differ.
            feed.position.advance_in_journal(followed);
            self.following
                .get_or_insert_with(|| self.followers.join(&self.desk, feed.tenant, &feed.position));
        }
        Ok(round)
    }

    /// Builds a response from the next changes of a round.
    async fn report(&mut self, progress: &mut Progress) -> ApiResult<InboxChanges> {
        let desk = &*self.desk;
        let inbox = &self.inbox;
        let round = &*progress.round;
        desk.context.keys.barrier().await?;
        self.turns.wait().await;
        desk.desk_tenant(&inbox.tenant_id, &inbox.filter.purpose).await?;
        let mut changes = InboxChanges::default();
        let Some(reporter) = &mut self.reporter else {
            for id in round.changes.keys() {
                report_head(desk, inbox, *id, &mut changes).await?;
                self.turns.note_examined();
                progress.after = Some(*id);
            }
            return Ok(changes);
        };
        changes.reload = round.reload && progress.after.is_none();
        if changes.reload {
            reporter.forget_all();
        }
        let tenant = self.own.feed.tenant;
        let erasures = remote_erasures(desk, tenant)?;
        let staff = reporter.start_response(desk, inbox).await?;
        let mut rest = round.changes.range((
            progress.after.map_or(Bound::Unbounded, Bound::Excluded),
            Bound::Unbounded,
        ));
        let mut examined = 0;
        while let Some((&id, change)) = rest.next()
            && examined < EXAMINED_MAX
            && changes.entries.len() < BATCH
        {
            if may_concern(change, staff.as_deref()) && !was_reported(desk, &self.reported, id, change) {
                reporter.report(desk, inbox, id, change, &mut changes).await?;
                self.turns.note_examined();
                examined += 1;
            }
            progress.after = Some(id);
        }
        if remote_erasures(desk, tenant)? != erasures {
            changes.reload |= !std::mem::take(&mut changes.entries).is_empty();
            changes.reload |= !std::mem::take(&mut changes.updates).is_empty();
        }
        if changes.reload {
            reporter.forget_all();
        }
        Ok(changes)
    }
}

/// Returns the number of a tenant's erasures if this node may ask others. A replica may take seconds to answer, in which
/// an erasure can overtake the entries before.
fn remote_erasures(desk: &DeskService, tenant: Kid) -> ApiResult<Option<u64>> {
    if !desk.context.groups.may_be_remote() {
        return Ok(None);
    }
    Ok(Some(desk.watch_position(tenant, Vec::new())?.erasures))
}

fn may_concern(change: &Change, required_staff: Option<&[Kid]>) -> bool {
    let both = change.route.zip(required_staff);
    both.is_none_or(|(route, keys)| keys.iter().any(|kid| route.staff.may_contain(kid)))
}

/// A follower's round may start before a watch's position.
fn was_reported(desk: &DeskService, position: &Position, id: ConversationId, change: &Change) -> bool {
    let group = desk.context.groups.shards().group_of(id.shard());
    let last = position.changes.get(group.0 as usize - 1);
    change
        .number
        .zip(last)
        .is_some_and(|(number, last)| number <= *last)
}

impl DeskService {
    /// Returns the head of a conversation that the tenant may read for a purpose.
    pub(crate) async fn readable_head(
        &self,
        tenant: &TenantId,
        id: ConversationId,
        purpose: &str,
    ) -> ApiResult<Option<HeadRow>> {
        let tenant = self.context.known_tenant(tenant).await?;
        match self.admitted(&tenant, &Reader::Tenant, &id, purpose).await? {
            Some(_) => Ok(self.context.groups.of(&id).ask(HeadOf(id)).await?),
            None => Ok(None),
        }
    }
}

async fn report_head(
    desk: &DeskService,
    inbox: &Inbox,
    id: ConversationId,
    changes: &mut InboxChanges,
) -> ApiResult<()> {
    if let Some(row) = desk
        .readable_head(&inbox.tenant_id, id, &inbox.filter.purpose)
        .await?
    {
        let incarnation = desk.context.incarnation(desk.context.groups.recovery_of(&id))?;
        changes.heads.push(head(id, &row, incarnation));
    } else if desk.context.keys.key(id.kid())?.is_none() {
        changes.erased.push(id);
    }
    Ok(())
}
