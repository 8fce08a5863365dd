//! `WatchChanges`: names every conversation in which anything has changed for a reader (ADR 0055).

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::desk::{ChangedConversation, WatchChangesRequest, WatchChangesResponse};
use eunoe_types::{ConversationId, DecodeError, Decoder, ErrorCode, Kid, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;

use super::DeskService;
use super::feed::{Feed, Found, HEARTBEAT, INTERVAL, Journalled, Source};
use super::position::{self, Position, read_numbers, write_numbers};

/// It differs from the formats of an inbox's position.
const FORMAT: u8 = 3;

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
    tenant: Kid,
    rules: TenantRules,
    position: Position,
    /// How far the listing of all conversations has come in each data group. Empty if there is none.
    relisted: Vec<u64>,
}

impl Saved {
    fn encode(&self) -> String {
        position::encode_token(|e| {
            e.u8(FORMAT).fixed(self.tenant.as_bytes());
            e.varint(self.rules.version).u8(self.rules.is_blocked.into());
            self.position.write(e);
            write_numbers(e, &self.relisted);
        })
    }

    fn read(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            FORMAT => Ok(Self {
                tenant: Kid(d.array()?),
                rules: TenantRules {
                    version: d.varint()?,
                    is_blocked: d.flag()?,
                },
                position: Position::read(d)?,
                relisted: read_numbers(d)?,
            }),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

struct Watch {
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
        let saved = Some(&request.position).filter(|token| !token.is_empty());
        let saved = saved
            .map(|token| position::decode_token(token, Saved::read))
            .transpose()?;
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
        let mut watch = Watch {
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
        match saved.filter(|it| (it.tenant, it.position.incarnation) == (tenant, now.incarnation)) {
            None => watch.relist(),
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
                watch.rules = saved.rules;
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
            let conversations = self.with_purpose(found).await?;
            if is_due || has_caught_up || reload || !conversations.is_empty() {
                return Ok(WatchChangesResponse {
                    conversations,
                    reload,
                    reset: std::mem::take(&mut self.is_reset),
                    position: self.saved().encode(),
                    caught_up: self.is_caught_up,
                });
            }
            if is_idle {
                tokio::time::sleep(INTERVAL).await;
            }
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
            relisting.read_data(&self.desk, true, &mut found).await?;
            self.relisting.take_if(|_| found.is_empty());
        }
        self.feed.read_data(&self.desk, is_thorough, &mut found).await?;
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
            if cached.is_none_or(|it| it.purposes.contains(&self.purpose)) {
                named.push(self.name(id, source));
            }
        }
        Ok(named)
    }

    fn name(&self, id: ConversationId, source: Source) -> ChangedConversation {
        let incarnation = self.feed.position.incarnation.0;
        ChangedConversation {
            conversation_id: id.to_string(),
            change_id: match source {
                Source::Data(number) => format!("{incarnation}-d{number}-{}", self.rules.version),
                Source::Journal(index) => format!("{incarnation}-c{index}"),
            },
        }
    }

    fn saved(&self) -> Saved {
        let relisted = self.relisting.as_ref().map(|it| it.position.changes.clone());
        Saved {
            tenant: self.feed.tenant,
            rules: self.rules,
            position: self.feed.position.clone(),
            relisted: relisted.unwrap_or_default(),
        }
    }
}
