//! Removes what has expired under a day key that a legal hold or a restriction keeps. A day key is shared by a whole
//! retention class, so it outlives its period, and the content that is not kept is redacted instead.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_chat::records::Records;
use eunoe_chat::storage::held;
use eunoe_chat::storage::reach::Standing;
use eunoe_chat::storage::scan::{self, Conversations, SealedMessage};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationOf, ConversationRow, Profile, VersionsUnderKey};
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_core::{StateView, control};
use eunoe_types::{ConversationId, Fault, Kid, RetentionClass, limits};

use crate::clearance::{Cause, Clearance, Obstacle};

/// The day keys whose data was removed, apart from what is left.
pub(crate) type Done = BTreeMap<Kid, Left>;

/// What holds and restrictions have kept under a day key.
#[derive(Clone, Default)]
pub(crate) struct Left {
    /// The number of holds that the tenant had released by then.
    releases: u64,
    /// The number of the last reinstatement by then. What was fenced could not be redacted.
    reinstatements: u64,
    /// The restricted people who have data under it.
    people: BTreeSet<Kid>,
    /// The conversations that may have messages under it.
    conversations: Vec<ConversationId>,
}

/// Returns a tenant's day keys in use whose period has ended, with the number of holds that it has released.
fn expired_keys(view: &dyn StateView, tenant: &Kid) -> Result<Vec<(Kid, u64)>, Fault> {
    let mut found = Vec::new();
    if control::unconfirmed_since(view, tenant)?.is_some() {
        return Ok(found);
    }
    let Some(releases) = control::rights(view, tenant)?.map(|row| row.releases) else {
        return Ok(found);
    };
    'classes: for (class, _, _) in control::retentions(view, tenant)? {
        let mut after = None;
        loop {
            let page = control::buckets(view, *tenant, class, after.as_ref(), limits::EXPIRE_KEYS_MAX)?;
            for key in &page {
                if !control::is_day_expired(view, tenant, key.bucket)? {
                    continue 'classes;
                }
                if control::is_in_use(view, key.kid)? {
                    found.push((key.kid, releases));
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
pub(crate) async fn remove_unkept(records: Records<'_>, before: &Done) -> ApiResult<Done> {
    let control = records.groups.control();
    let reinstatements = control.with_view(control::reinstated)??.number;
    let mut done = Done::new();
    let mut after = None;
    while let Some((tenant, _)) = control.with_view(|view| control::next_bucket_class(view, after))?? {
        after = Some((tenant, RetentionClass(limits::RETENTION_CLASSES_MAX - 1)));
        let mut clearance = Clearance::of(records, tenant);
        for (day, releases) in control.with_view(|view| expired_keys(view, &tenant))?? {
            let is_restricted = |kid: &Kid| clearance.is_restricted(*kid).unwrap_or(true);
            let earlier = before.get(&day);
            let is_current = |it: &&Left| it.releases == releases && it.reinstatements == reinstatements;
            if let Some(left) = earlier.filter(|it| is_current(it) && it.people.iter().all(is_restricted)) {
                done.insert(day, left.clone());
                continue;
            }
            let obstacle = match earlier {
                Some(_) => clearance.obstacle(Cause::Retention, day).await?,
                None => clearance.clear(Cause::Retention, day).await?.err(),
            };
            if let Some(Obstacle::Hold | Obstacle::Restriction(_)) = obstacle {
                let mut left = redact_day(records, tenant, day, earlier).await?;
                left.people
                    .extend(delete_records(records, &clearance, day).await?);
                done.insert(
                    day,
                    Left {
                        releases,
                        reinstatements,
                        ..left
                    },
                );
            }
        }
        tokio::task::coop::consume_budget().await;
    }
    Ok(done)
}

/// Redacts the messages of a day, or only those that an earlier call has left.
async fn redact_day(records: Records<'_>, tenant: Kid, day: Kid, earlier: Option<&Left>) -> ApiResult<Left> {
    let groups = records.groups;
    let mut left = Left::default();
    if let Some(earlier) = earlier {
        for &id in &earlier.conversations {
            if let Some(row) = groups.of(&id).ask(ConversationOf(id)).await? {
                redact_messages(records, tenant, day, id, &row, &mut left).await?;
            }
        }
        return Ok(left);
    }
    let mut conversations = Conversations::of(groups, day);
    while let Some((id, row)) = conversations.next().await? {
        redact_messages(records, tenant, day, id, &row, &mut left).await?;
    }
    Ok(left)
}

/// Redacts a conversation's messages of a day, and notes what must stay.
async fn redact_messages(
    records: Records<'_>,
    tenant: Kid,
    day: Kid,
    id: ConversationId,
    row: &ConversationRow,
    left: &mut Left,
) -> ApiResult<()> {
    let groups = records.groups;
    let standing = Standing::of(groups, id.kid())?;
    if standing == Standing::Gone {
        return Ok(());
    }
    if standing == Standing::Waiting || held::is_held(groups, tenant, &id).await? {
        left.conversations.push(id);
        return Ok(());
    }
    let restricted = Clearance::of(records, tenant).restricted_in(id, day).await?;
    if !restricted.is_empty() {
        left.people.extend(&restricted);
        left.conversations.push(id);
        if row.profile == Profile::Support
            && restricted.contains(&scan::served_person(groups, &id, row.principal).await?)
        {
            return Ok(());
        }
    }
    let must_go = |message: &SealedMessage<'_>| {
        let needs = |kid: &Kid| message.keys.iter().any(|refs| refs.contains(*kid));
        Ok(needs(&day) && !restricted.iter().any(needs) && !restricted.contains(&message.author.kid))
    };
    scan::redact(groups, tenant, &id, &must_go).await.map(drop)
}

/// Deletes the records of a day, and returns the restricted people whose attributes are left. A hold covers none.
async fn delete_records(records: Records<'_>, clearance: &Clearance<'_>, day: Kid) -> ApiResult<Vec<Kid>> {
    let mut people = Vec::new();
    for group in records.groups.data() {
        let mut after = None;
        loop {
            let page = group.ask(VersionsUnderKey { kid: day, after }).await?;
            let mut writes = Vec::new();
            after = page.last().map(|(name, _)| name.clone());
            for (name, version) in page {
                match clearance.keeps_record(&name)? {
                    true => people.push(name.owner),
                    false => {
                        writes.extend(version.map(|it| RecordWrite::delete(name, Expected::Version(it))))
                    }
                }
            }
            records.write_data(writes).await?;
            if after.is_none() {
                break;
            }
        }
    }
    Ok(people)
}
