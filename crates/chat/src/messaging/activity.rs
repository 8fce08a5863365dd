//! Lists a person's conversations by their last activity. A person has few, so each call sorts them, and no write
//! maintains an index.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::DataGroup;
use eunoe_core::data::ActivityOf;
use eunoe_keyring::Tenant;
use eunoe_types::{ConversationId, ErrorCode, Kid, TenantId, TimeMs, limits};
use futures::future::try_join_all;

use super::{ChatService, ConversationView, page_size};
use crate::call::caller::{Caller, Reader};
use crate::page_token::{decode_cursor, encode_cursor, invalid_token};

/// The most conversations that one call sorts.
const CONVERSATIONS_MAX: usize = 10_000;

/// When a conversation was last active.
pub type Activity = (TimeMs, ConversationId);

/// Returns the token of the page that follows a conversation.
pub fn encode((time, id): Activity) -> String {
    encode_cursor(0, &[&time.0.to_be_bytes()[..], &id.0].concat())
}

fn decode(token: &str) -> ApiResult<Activity> {
    let bytes = decode_cursor(token, |list, _| list == 0)?.1;
    let activity = bytes.split_first_chunk().and_then(|(time, id)| {
        Some((
            TimeMs(u64::from_be_bytes(*time)),
            ConversationId(id.try_into().ok()?),
        ))
    });
    activity.ok_or_else(invalid_token)
}

/// Stops once there are too many.
async fn activities_in(group: DataGroup<'_>, kid: Kid, hides_notes: bool) -> ApiResult<Vec<Activity>> {
    let mut found: Vec<Activity> = Vec::new();
    loop {
        let after = found.last().map(|(_, id)| *id);
        let rows = limits::PAGE_MAX;
        let page = group
            .ask(ActivityOf {
                kid,
                after,
                rows,
                hides_notes,
            })
            .await?;
        found.extend(&page);
        if page.len() < rows || found.len() > CONVERSATIONS_MAX {
            return Ok(found);
        }
    }
}

impl ChatService {
    /// Returns a person's conversations after a page token, oldest activity first. It passes all barriers, and fails if
    /// their data may not be processed.
    pub async fn activities(
        &self,
        tenant: &Tenant,
        subject: &str,
        purpose: &str,
        hides_notes: bool,
        token: Option<&str>,
    ) -> ApiResult<Vec<Activity>> {
        let groups = &self.context.groups;
        let before = token.map(decode).transpose()?;
        let (kids, permitted) = self.listed_subject(tenant, subject, purpose).await?;
        permitted?;
        let mut found = Vec::new();
        for group in groups.data() {
            found.extend(kids.iter().map(|kid| activities_in(group, *kid, hides_notes)));
        }
        let mut activities = try_join_all(found).await?.concat();
        if activities.len() > CONVERSATIONS_MAX {
            let message = "the person has more than 10,000 conversations; list them by id, or use the inbox";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "TOO_MANY_CONVERSATIONS",
                message,
            ));
        }
        activities.retain(|activity| before.is_none_or(|before| *activity < before));
        activities.sort_unstable();
        activities.dedup();
        Ok(activities)
    }

    /// Like [`Self::list_conversations`], newest activity first. It fails if the person's data may not be processed.
    #[boxed]
    pub async fn list_conversations_by_activity(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        subject: &str,
        purpose: &str,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ConversationView>, Option<String>)> {
        let groups = &self.context.groups;
        let hides_notes = matches!(caller.reader()?, Reader::Visitor(_));
        let tenant = self.context.known_tenant(tenant).await?;
        let mut activities = self
            .activities(&tenant, subject, purpose, hides_notes, token)
            .await?;
        let mut page = Vec::new();
        let mut bytes = 0;
        while let Some(activity @ (_, id)) = activities.pop() {
            if groups.is_in_use(id.kid())?
                && let Some(view) = self.listed_view(&tenant, caller, &id, purpose).await?
            {
                bytes += view.response_bytes();
                page.push(view);
            }
            if page.len() == size || bytes > page_size::RESPONSE_BYTES_MAX / 2 {
                return Ok((page, activities.last().map(|_| encode(activity))));
            }
        }
        Ok((page, None))
    }
}
