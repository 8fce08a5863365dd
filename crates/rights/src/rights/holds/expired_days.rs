//! Removes what has expired under a day key that a legal hold pins. A day key is shared by a whole retention
//! class, so it outlives its period, and the content that is not held is redacted instead.

use std::collections::BTreeSet;

use eunoe_chat::records::Records;
use eunoe_chat::storage::scan::{self, Conversations, SealedMessage};
use eunoe_chat::storage::{held, pins};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::VersionsUnderKey;
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_core::{StateView, control};
use eunoe_types::{Fault, Kid, limits};

/// The day keys that need no more work, each with the number of holds that its tenant had released by then.
pub(crate) type Done = BTreeSet<(Kid, u64)>;

/// Returns a tenant's pinned day keys whose period has ended, with the number of holds that it has released.
fn expired_pins(view: &dyn StateView, tenant: &Kid) -> Result<Vec<(Kid, u64)>, Fault> {
    let mut found = Vec::new();
    if control::unconfirmed_since(view, tenant)?.is_some() {
        return Ok(found);
    }
    let releases = control::rights(view, tenant)?.map_or(0, |row| row.releases);
    'classes: for (class, _, _) in control::retentions(view, tenant)? {
        let mut after = None;
        loop {
            let page = control::buckets(view, (*tenant, class), after.as_ref(), limits::EXPIRE_KEYS_MAX)?;
            for key in &page {
                if !control::is_day_expired(view, tenant, key.bucket)? {
                    continue 'classes;
                }
                if control::is_pinned(view, &key.kid)? {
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

/// Removes a tenant's expired content that is not held, and returns the day keys that are now done.
pub(crate) async fn remove_unheld(
    records: Records<'_>,
    tenant: Kid,
    done: &Done,
) -> ApiResult<Vec<(Kid, u64)>> {
    let groups = records.groups;
    let expired = groups.control().with_view(|view| expired_pins(view, &tenant))??;
    if expired.iter().all(|day| done.contains(day)) {
        return Ok(expired);
    }
    pins::extend(groups, tenant).await?;
    for (day, _) in expired.iter().filter(|day| !done.contains(day)) {
        let is_of_day = |message: &SealedMessage<'_>| Ok(message.keys.iter().any(|refs| refs.contains(*day)));
        let mut conversations = Conversations::of(groups, *day);
        while let Some((id, _)) = conversations.next().await? {
            let is_in_use = groups.is_in_use(id.kid())?;
            if is_in_use && !held::is_held(groups, tenant, &id).await? {
                scan::redact(groups, tenant, &id, &is_of_day).await?;
            }
        }
        delete_attributes(records, day).await?;
    }
    Ok(expired)
}

/// Deletes the records under a day key. A hold covers no attributes.
async fn delete_attributes(records: Records<'_>, day: &Kid) -> ApiResult<()> {
    for group in records.groups.data() {
        let mut after = None;
        loop {
            let page = group.ask(VersionsUnderKey { kid: *day, after }).await?;
            after = page.last().map(|(name, _)| name.clone());
            let delete = |(name, version): (_, Option<u64>)| {
                Some(RecordWrite::delete(name, Expected::Version(version?)))
            };
            records
                .write_data(page.into_iter().filter_map(delete).collect())
                .await?;
            if after.is_none() {
                break;
            }
        }
    }
    Ok(())
}
