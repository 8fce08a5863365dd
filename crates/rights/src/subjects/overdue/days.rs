//! Empties the expired days whose keys a legal hold or a restriction keeps.

use std::collections::BTreeMap;

use eunoe_chat::storage::keeping::{Keeping, Kept, Removal};
use eunoe_chat::storage::reach::Standing;
use eunoe_chat::storage::redaction::redact_due;
use eunoe_chat::storage::scan::{Conversations, SealedMessage};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::{StateView, control};
use eunoe_types::{ConversationId, Fault, Kid, RetentionClass, limits};

use super::records::Which;
use crate::clearance::{Cause, Clearance, Obstacle};
use crate::subjects::RightsService;

/// The day keys whose data was removed, apart from what is left.
pub(in crate::subjects) type Done = BTreeMap<Kid, Left>;

/// What holds and restrictions have kept under a day key.
#[derive(Clone)]
pub(in crate::subjects) struct Left {
    kept: Kept,
    /// The conversations that may have messages under it.
    conversations: Vec<ConversationId>,
}

/// Returns a tenant's day keys in use whose period has ended. A tenant without a binding write keeps none.
fn expired_keys(view: &dyn StateView, tenant: &Kid) -> Result<Vec<Kid>, Fault> {
    let mut found = Vec::new();
    if control::is_paused(view, tenant)? || control::rights(view, tenant)?.is_none() {
        return Ok(found);
    }
    'classes: for (class, _, _) in control::retentions(view, tenant)? {
        let mut after = None;
        loop {
            let page = control::buckets(view, *tenant, class, after.as_ref(), limits::EXPIRE_KEYS_MAX)?;
            for key in &page {
                if !control::is_day_expired(view, tenant, key.bucket)? {
                    continue 'classes;
                }
                if control::is_in_use(view, key.kid)? {
                    found.push(key.kid);
                }
            }
            after = page.last().copied();
            if after.is_none() {
                break;
            }
        }
    }
    Ok(found)
}

/// Removes the expired content that nothing keeps, under the day keys that are kept. Returns those keys.
pub(in crate::subjects) async fn remove_unkept(rights: &RightsService, before: &Done) -> ApiResult<Done> {
    let records = rights.context.records();
    let control = records.groups.control();
    let mut done = Done::new();
    let mut after = None;
    while let Some((tenant, _)) = control.with_view(|view| control::next_bucket_class(view, after))?? {
        after = Some((tenant, RetentionClass(limits::RETENTION_CLASSES_MAX - 1)));
        let keeping = Keeping::of(records, tenant);
        let mut clearance = Clearance::new(keeping);
        for day in control.with_view(|view| expired_keys(view, &tenant))?? {
            let earlier = before.get(&day);
            if let Some(left) = earlier
                && !keeping.may_be_freed(&left.kept)?
            {
                done.insert(day, left.clone());
                continue;
            }
            let mut left = Left {
                kept: keeping.start()?,
                conversations: Vec::new(),
            };
            let obstacle = match earlier {
                Some(_) => clearance.obstacle(Cause::Retention, day).await?,
                None => clearance.clear(Cause::Retention, day).await?.err(),
            };
            if let Some(keeper) = obstacle.and_then(Obstacle::keeper) {
                left.kept.note(keeper);
                redact_day(keeping, day, earlier, &mut left).await?;
                rights
                    .delete_expired(keeping, day, Which::Unkept, &mut left.kept)
                    .await?;
                done.insert(day, left);
            }
        }
        tokio::task::coop::consume_budget().await;
    }
    Ok(done)
}

/// Redacts the messages of a day, or only those that an earlier call has left.
async fn redact_day(
    keeping: Keeping<'_>,
    day: Kid,
    earlier: Option<&Left>,
    left: &mut Left,
) -> ApiResult<()> {
    if let Some(earlier) = earlier {
        for id in &earlier.conversations {
            redact_messages(keeping, day, *id, left).await?;
        }
        return Ok(());
    }
    let mut conversations = Conversations::of(keeping.groups, day);
    while let Some((id, _)) = conversations.next().await? {
        redact_messages(keeping, day, id, left).await?;
    }
    Ok(())
}

/// Redacts a conversation's messages of a day, and notes what must stay.
async fn redact_messages(
    keeping: Keeping<'_>,
    day: Kid,
    id: ConversationId,
    left: &mut Left,
) -> ApiResult<()> {
    match Standing::of(keeping.groups, id.kid())? {
        Standing::Gone => {}
        Standing::Waiting => left.conversations.push(id),
        Standing::InUse => {
            let due = |message: &SealedMessage| {
                let is_expired = message.keys.iter().any(|refs| refs.contains(day));
                Ok(is_expired.then_some(Removal::ByController))
            };
            let mut kept = keeping.start()?;
            redact_due(keeping, id, &due, &mut kept).await?;
            if !kept.is_empty() {
                left.conversations.push(id);
                left.kept.extend(kept);
            }
        }
    }
    Ok(())
}
