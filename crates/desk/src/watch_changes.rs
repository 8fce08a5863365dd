//! `WatchChanges`: names every conversation in which anything has changed for a reader (ADR 0055).

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::call::cluster_tag::ClusterTag;
use eunoe_chat::messaging::AppliedChanges;
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_proto::desk::{ChangedConversation, WatchChangesRequest, WatchChangesResponse};
use eunoe_types::TimeMs;
use eunoe_types::{ConversationId, DecodeError, Decoder, ErrorCode, Kid, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;

use super::DeskService;
use super::feed::{Feed, Found, HEARTBEAT, INTERVAL, Journalled, Source};
use super::position::{self, Position, read_numbers, write_numbers};

/// These differ from the formats of an inbox's position.
const FORMAT: u8 = 3;
const FORMAT_WITH_PURPOSE: u8 = 5;
/// How far the clock that dates a message may be behind this node's.
const SKEW_MS: u64 = 60_000;

/// Where the messages start for a caller that does not want them all.
#[derive(Clone, Copy)]
struct Start {
    since: TimeMs,
    /// Earlier messages are not new, so that a bot does not answer them again after a reset.
    handled: TimeMs,
    /// Replaces `handled` at the next reset.
    after_reset: TimeMs,
}

impl Start {
    fn at(since: TimeMs) -> Self {
        Self {
            since,
            handled: since,
            after_reset: since,
        }
    }
}

fn shortly_before_now() -> TimeMs {
    TimeMs(env::now().0.saturating_sub(SKEW_MS))
}

/// Identifies the rules that apply to a whole tenant.
#[derive(Clone, Copy, PartialEq, Eq)]
struct TenantRules {
    /// It grows with each change of the settings that can hide or show content.
    version: u64,
    /// Whether nothing may be read, as after a restore that is not confirmed.
    is_blocked: bool,
}

/// A caller's position.
struct Saved {
    /// `None` in a position of an inbox.
    issuer: Option<(Kid, TenantRules)>,
    /// `None` in a position from before cluster version 19.
    purpose: Option<Vec<u8>>,
    start: Option<Start>,
    position: Position,
    /// How far the listing of all conversations has come in each data group. Empty if there is none.
    relisted: Vec<u64>,
}

impl Saved {
    fn read(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let format = d.u8()?;
        if ![FORMAT, FORMAT_WITH_PURPOSE].contains(&format) {
            return Ok(Self {
                issuer: None,
                purpose: None,
                start: None,
                position: Position::read_after(format, d)?,
                relisted: Vec::new(),
            });
        }
        let tenant = Kid(d.array()?);
        let rules = TenantRules {
            version: d.varint()?,
            is_blocked: d.flag()?,
        };
        let purpose = (format == FORMAT_WITH_PURPOSE).then(|| d.bytes()).transpose()?;
        let mut start = None;
        if purpose.is_some() && d.flag()? {
            start = Some(Start {
                since: TimeMs(d.varint()?),
                handled: TimeMs(d.varint()?),
                after_reset: TimeMs(d.varint()?),
            });
        }
        Ok(Self {
            issuer: Some((tenant, rules)),
            purpose: purpose.map(<[u8]>::to_vec),
            start,
            position: Position::read(d)?,
            relisted: read_numbers(d)?,
        })
    }

    /// Whether its numbers mean the same in this tenant's present data.
    fn belongs_to(&self, tenant: Kid, now: &Position) -> bool {
        self.issuer.is_none_or(|(own, _)| own == tenant)
            && self.position.incarnation == now.incarnation
            && self.position.cluster.may_be(now.cluster)
    }
}

struct Watch {
    start: Option<Start>,
    /// Whether conversations were named since `start` was last advanced.
    has_named: bool,
    desk: Arc<DeskService>,
    tenant_id: TenantId,
    purpose: String,
    relists: bool,
    rules: TenantRules,
    feed: Feed,
    /// A second pass over the data groups, from their first change. New changes do not wait for it.
    relisting: Option<Feed>,
    /// Whether the next response must tell the caller to delete its copy.
    is_reset: bool,
    /// When the next response is due even without changes.
    due: Instant,
    is_caught_up: bool,
}

impl DeskService {
    fn tenant_rules(&self, tenant: Kid) -> ApiResult<TenantRules> {
        let rules = self.gate.rules(tenant)?;
        let policy = rules.settings.policy.as_ref();
        Ok(TenantRules {
            version: policy.map_or(0, |it| u64::from(it.version)) + rules.settings.reinstating_changes,
            is_blocked: rules.pause().is_some() || rules.lacks_policy,
        })
    }

    /// Follows all changes of a tenant's conversations.
    #[boxed]
    pub async fn watch_changes(
        self: &Arc<Self>,
        tenant_id: &TenantId,
        caller: &Caller,
        request: WatchChangesRequest,
    ) -> ApiResult<BoxStream<'static, ApiResult<WatchChangesResponse>>> {
        if caller.reader()? != Reader::Tenant {
            return Err(ApiError::new(
                ErrorCode::PermissionDenied,
                "ROLE",
                "changes need the role platform",
            ));
        }
        let saved =
            Some(&request.position).filter(|token| !token.is_empty() && token.parse::<u64>().is_err());
        let saved = saved
            .map(|token| position::decode_token(token, Saved::read))
            .transpose()?;
        let saved_purpose = saved.as_ref().and_then(|it| it.purpose.as_deref());
        if saved_purpose.is_some_and(|saved| saved != request.purpose.as_bytes()) {
            return Err(ApiError::invalid(
                "position",
                "belongs to another purpose; each needs its own positions",
            ));
        }
        let permit = self.tails.acquire(tenant_id, &Reader::Tenant)?;
        let watch = Box::pin(self.start_watch(tenant_id, request, saved)).await?;
        let responses = stream::try_unfold((watch, permit), |(mut watch, permit)| async move {
            let stopping = watch.desk.context.stopping.clone();
            let next = stopping.run_until_cancelled(Box::pin(watch.next())).await;
            Ok(Some((next.ok_or_else(ApiError::stopping)??, (watch, permit))))
        });
        Ok(responses.boxed())
    }

    async fn start_watch(
        self: &Arc<Self>,
        tenant_id: &TenantId,
        request: WatchChangesRequest,
        saved: Option<Saved>,
    ) -> ApiResult<Watch> {
        self.context.known_tenant(tenant_id).await?;
        let changes = self.indexed().await?;
        // A wrong purpose is refused at the first start. Later, a refusal would leave the caller its copy.
        let tenant = match saved {
            None => self.desk_tenant(tenant_id, &request.purpose).await?,
            Some(_) => self.context.known_tenant(tenant_id).await?.key().kid(),
        };
        let now = self.watch_position(tenant, changes)?;
        let starts_now = request.from_now && request.position.is_empty();
        let since = request.position.parse().ok().map(TimeMs);
        let mut watch = Watch {
            start: since.or(starts_now.then(shortly_before_now)).map(Start::at),
            has_named: false,
            desk: Arc::clone(self),
            tenant_id: tenant_id.clone(),
            purpose: request.purpose,
            relists: request.relist,
            rules: self.tenant_rules(tenant)?,
            feed: Feed::new(tenant, now.clone()),
            relisting: None,
            is_reset: saved.is_some(),
            due: Instant::now(),
            is_caught_up: false,
        };
        match saved {
            None if starts_now => {}
            None => watch.relist(),
            Some(saved) if !saved.belongs_to(tenant, &now) => {
                watch.start = saved.start.map(|start| Start {
                    handled: start.after_reset,
                    ..start
                });
                watch.relist();
            }
            Some(saved) if saved.position.journal.is_none() => return Err(position::invalid()),
            Some(saved) => {
                let groups = &self.context.groups;
                if !saved.relisted.is_empty() {
                    let relisted = Position {
                        changes: saved.relisted,
                        ..now
                    };
                    watch.relisting = Some(Feed::new(tenant, relisted.resumed(now.clone(), groups)?));
                }
                watch.feed = Feed::new(tenant, saved.position.resumed(now, groups)?);
                watch.rules = saved.issuer.map_or(watch.rules, |(_, rules)| rules);
                watch.start = saved.start;
                watch.is_reset = false;
            }
        }
        Ok(watch)
    }
}

impl Watch {
    fn relist(&mut self) {
        let mut position = self.feed.position.clone();
        position.changes.fill(0);
        self.relisting = self.relists.then(|| Feed::new(self.feed.tenant, position));
    }

    async fn next(&mut self) -> ApiResult<WatchChangesResponse> {
        loop {
            let is_due = Instant::now() >= self.due;
            if is_due {
                // A node that is cut off fails here, so that the caller resumes elsewhere.
                self.desk.context.barrier_of_all().await?;
                self.due = Instant::now() + HEARTBEAT;
            }
            self.check_identity().await?;
            let found = self.find(is_due || !self.is_caught_up).await?;
            let reload = self.follow_rules()?;
            let is_idle = found.is_empty() && !reload && self.relisting.is_none();
            let has_caught_up = is_idle && !std::mem::replace(&mut self.is_caught_up, true);
            self.advance_start(is_idle);
            let conversations = self.with_purpose(found).await?;
            self.has_named |= !conversations.is_empty();
            if is_due || has_caught_up || reload || !conversations.is_empty() {
                return Ok(WatchChangesResponse {
                    conversations,
                    reload,
                    reset: std::mem::take(&mut self.is_reset),
                    position: self.encode_position()?,
                    since_time: self.start.map(|start| timestamp(start.since)),
                    handled_time: self.start.map(|start| timestamp(start.handled)),
                    caught_up: self.is_caught_up,
                });
            }
            if is_idle {
                tokio::time::sleep(INTERVAL).await;
            }
        }
    }

    /// Notes the time up to which everything was reported. An idle caller's position stays the same.
    fn advance_start(&mut self, is_idle: bool) {
        if let Some(start) = &mut self.start
            && is_idle
            && std::mem::take(&mut self.has_named)
        {
            start.after_reset = start.handled.max(shortly_before_now());
        }
    }

    /// Ends the stream if its tenant is erased or a group was recovered. The caller learns the rest when it resumes.
    async fn check_identity(&self) -> ApiResult<()> {
        let context = &self.desk.context;
        let tenant = context.known_tenant(&self.tenant_id).await?.key().kid();
        let incarnation = context.incarnation(context.groups.last_recovery())?;
        match (tenant, incarnation) == (self.feed.tenant, self.feed.position.incarnation) {
            true => Ok(()),
            false => Err(ApiError::unavailable(
                "FEED_REPLACED",
                "the tenant's data was replaced; resume from the last position",
            )),
        }
    }

    async fn find(&mut self, is_thorough: bool) -> ApiResult<Found> {
        let mut found = Found::new();
        if let Some(relisting) = &mut self.relisting {
            relisting
                .read_data(&self.desk, true, &AppliedChanges::default(), &mut found)
                .await?;
            self.relisting.take_if(|_| found.is_empty());
        }
        self.feed
            .read_data(&self.desk, is_thorough, &AppliedChanges::default(), &mut found)
            .await?;
        self.feed
            .read_journal(&self.desk, Journalled::All, &mut found)
            .await?;
        Ok(found)
    }

    /// Returns whether the tenant's rules have changed.
    fn follow_rules(&mut self) -> ApiResult<bool> {
        let rules = self.desk.tenant_rules(self.feed.tenant)?;
        let has_changed = std::mem::replace(&mut self.rules, rules) != rules;
        if has_changed {
            self.relist();
        }
        Ok(has_changed)
    }

    async fn with_purpose(&self, found: Found) -> ApiResult<Vec<ChangedConversation>> {
        let mut named = Vec::new();
        for (id, source) in found {
            let cached = self.desk.conversations.cached(&id).await?;
            // The caller may have a copy of one that is no longer stored.
            if self.purpose.is_empty() || cached.is_none_or(|it| it.purposes.contains(&self.purpose)) {
                let head = match self.rules.is_blocked {
                    true => None,
                    false => {
                        self.desk
                            .readable_head(&self.tenant_id, id, &self.purpose)
                            .await?
                    }
                };
                named.push(self.name(id, source, head.map_or(0, |head| head.last_seq.0)));
            }
        }
        Ok(named)
    }

    fn name(&self, id: ConversationId, source: Source, head_seq: u64) -> ChangedConversation {
        let incarnation = self.feed.position.incarnation.0;
        ChangedConversation {
            conversation_id: id.to_string(),
            head_seq,
            change_id: match source {
                Source::Data(number) => format!("{incarnation}-d{number}-{}", self.rules.version),
                Source::Journal(index) => format!("{incarnation}-c{index}"),
            },
        }
    }

    fn encode_position(&self) -> ApiResult<String> {
        let position = Position {
            cluster: self.desk.context.cluster_tag()?,
            ..self.feed.position.clone()
        };
        let relisted = self.relisting.as_ref().map_or(&[][..], |it| &it.position.changes);
        // A node of 0.4.0 reads only the first format.
        let has_purpose = position.cluster != ClusterTag::UNKNOWN || self.start.is_some();
        Ok(position::encode_token(|e| {
            e.u8(if has_purpose { FORMAT_WITH_PURPOSE } else { FORMAT });
            e.fixed(self.feed.tenant.as_bytes());
            e.varint(self.rules.version).u8(self.rules.is_blocked.into());
            if has_purpose {
                e.bytes(self.purpose.as_bytes()).u8(self.start.is_some().into());
            }
            if let Some(start) = self.start {
                e.varint(start.since.0)
                    .varint(start.handled.0)
                    .varint(start.after_reset.0);
            }
            position.write(e);
            write_numbers(e, relisted);
        }))
    }
}
