//! Conversations: read, listed by participant, and closed.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::SubmitError;
use eunoe_core::control;
use eunoe_core::data::{
    ConversationIdsOf, ConversationOf, ConversationState, HeadOf, Operation, ParticipantsOf, Profile, Reply,
    Viewer,
};
use eunoe_keyring::Tenant;
use eunoe_proto::chat::DetailPurpose;
use eunoe_proto::record::{ChangeKind, Details};
use eunoe_types::{ConversationId, Kid, Seq, TenantId, TimeMs};
use futures::future::try_join_all;

use super::tokens::{decode_conversation, encode_conversation};
use super::{ChatService, page_size};
use crate::call::caller::{Caller, Reader};
use crate::cipher::decrypt::{MaybeErased, ParticipantView};
use crate::gate::permit::{Involvement, is_permitted};
use crate::gate::permitted::Permitted;
use crate::gate::permitted_read::PermittedRead;
use crate::records::retry_conflicts;
use crate::storage::budget::spend_on_closing;
use crate::storage::cache::{CachedConversation, conversation_not_found};
use crate::storage::content::Naming;
use crate::storage::encrypted::EncryptedView;
use crate::storage::naming::ConversationName;
use crate::storage::reach::{Reach, Waiting};
use crate::storage::rejection::rejection_error;
use crate::storage::version::Version;

/// Maximum conversations scanned for one page, including those filtered out.
const SCAN_MAX: usize = 4_000;

/// A conversation without its messages.
pub struct ConversationView {
    /// Its id.
    pub id: ConversationId,
    /// Ownership rule.
    pub profile: Profile,
    /// Title and external reference.
    pub naming: MaybeErased<Naming>,
    /// In order of first appearance.
    pub participants: Vec<ParticipantView>,
    /// Open, or closed with the time of closing.
    pub state: ConversationState,
    /// Purposes.
    pub purposes: Vec<String>,
    /// The name of its retention class.
    pub retention_class: String,
    /// When it was created.
    pub created: TimeMs,
    /// Sequence number of the last message.
    pub head: Seq,
    /// Whether the title and external reference are missing because they are withheld.
    pub withheld: bool,
    /// What a desk has added.
    pub desk: DeskView,
}

/// What a desk has added to a conversation. Participants are identified by their index.
#[derive(Default)]
pub struct DeskView {
    /// The assigned participant.
    pub assignee: Option<usize>,
    /// The participants who were removed.
    pub removed: Vec<usize>,
    /// The participants who had been removed before an import created the conversation again.
    pub lost_removals: Vec<usize>,
    /// For an import: whether the cluster has ever lost data.
    pub after_loss: bool,
    /// Labels and custom fields.
    pub details: Details,
    /// The purposes of those, and of a changed title.
    pub detail_purposes: Vec<DetailPurpose>,
    /// The last message that each participant has read.
    pub read_markers: Vec<(usize, Seq)>,
}

impl ChatService {
    /// Submits an operation and waits for its reply.
    pub async fn execute(&self, id: &ConversationId, operation: Vec<u8>) -> ApiResult<Reply> {
        let submitted = self.submit_operation(id, operation).await?;
        Ok(submitted.await.unwrap_or(Err(SubmitError::Unknown))?)
    }

    /// Returns one conversation.
    #[boxed]
    pub async fn get_conversation(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        let read = match self.readable(tenant, &caller.reader()?, name, purpose).await {
            Err(error) => return Err(self.explain_to_platform(tenant, caller, name, error).await?),
            Ok(read) => read,
        };
        let mut view = self.serve_view(tenant, caller, &read).await?;
        self.add_read_markers(&mut view, read.viewer()).await?;
        Ok(view)
    }

    /// Closes a conversation.
    #[boxed]
    pub async fn close_conversation(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        purpose: &str,
        time: Option<TimeMs>,
    ) -> ApiResult<ConversationView> {
        self.context.quota.take(tenant, 1)?;
        let cached = self.accessible(tenant, &Reader::Tenant, name, purpose).await?;
        let now = self.context.groups.clock().date()?;
        let newest_time = self.context.groups.control().with_view(control::newest_time)??;
        if now.after_days(1) < newest_time {
            // Retention periods counted from this time would expire days too early.
            return Err(ApiError::clock_behind());
        }
        let conversation = cached.id;
        let time = self.date("close_time", time)?;
        Box::pin(spend_on_closing(&self.context.groups, &cached, time, now)).await?;
        self.ledger
            .note_conversation_change(tenant, caller, ChangeKind::Conversation, &cached)
            .await?;
        let groups = &self.context.groups;
        let group = self.context.groups.of(&conversation);
        let attempt = || async {
            let version = Version::read(groups, &conversation).await?;
            let operation = version.encode(Operation::Close { conversation, time });
            let reply = self.execute(&conversation, operation).await?;
            if let Reply::Closed { .. } = reply {
                return Ok(());
            }
            self.context.barrier_of(group).await?;
            Err(reply_error(&reply))
        };
        retry_conflicts(attempt).await?;
        self.changed_view(tenant, caller, &cached, purpose).await
    }

    /// Lists the conversations that a subject participates in or that have parts about the subject, starting
    /// after a token. Omits those that lack the purpose and those that `reader` may not read. A page ends
    /// early if it would exceed the byte limit of a message page. Also returns the next page's token.
    #[boxed]
    pub async fn list_conversations(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        subject: &str,
        purpose: &str,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ConversationView>, Option<String>)> {
        caller.reader()?;
        let after = token.map(decode_conversation).transpose()?;
        let tenant = self.context.known_tenant(tenant).await?;
        let (kids, permitted) = self.listed_subject(&tenant, subject, purpose).await?;
        if !is_permitted(permitted)? {
            return Ok((Vec::new(), None));
        }
        let mut page = Vec::new();
        let mut bytes = 0;
        let mut cursor = after;
        for _ in 0..SCAN_MAX {
            let Some(id) = self.next_conversation(&kids, cursor.as_ref()).await? else {
                return Ok((page, None));
            };
            if page.len() == size {
                return Ok((page, cursor.map(encode_conversation)));
            }
            if let Some(view) = self.listed_view(&tenant, caller, &id, purpose).await? {
                bytes += view.response_bytes();
                // The next page starts with this conversation: the cursor is still at the previous one.
                if bytes > page_size::RESPONSE_BYTES_MAX && !page.is_empty() {
                    return Ok((page, cursor.map(encode_conversation)));
                }
                page.push(view);
            }
            cursor = Some(id);
        }
        Ok((page, cursor.map(encode_conversation)))
    }

    /// Passes all barriers. Returns the keys of the person to list conversations for, and whether that is permitted.
    pub(super) async fn listed_subject(
        &self,
        tenant: &Tenant,
        subject: &str,
        purpose: &str,
    ) -> ApiResult<(Vec<Kid>, ApiResult<()>)> {
        self.context.barrier_of_all().await?;
        let rules = self.gate.rules(tenant.key().kid())?;
        rules.permit_tenant(purpose)?;
        let kids = self
            .gate
            .resolve(tenant, subject, Reach::Named)?
            .without_waiting(Waiting::NotServed);
        let kid = *kids
            .first()
            .ok_or_else(|| ApiError::not_found("subject", "no such subject"))?;
        Ok((
            kids,
            self.gate
                .permit(&rules, Some(kid), purpose, Involvement::Mentioned),
        ))
    }

    /// Returns a conversation of a list, if the caller may read it for the purpose.
    pub(super) async fn listed_view(
        &self,
        tenant: &Tenant,
        caller: &Caller,
        id: &ConversationId,
        purpose: &str,
    ) -> ApiResult<Option<ConversationView>> {
        let cached = self
            .conversations
            .conversation(tenant, id, "conversation")
            .await?;
        match self
            .gate
            .read_if_permitted(tenant, &caller.reader()?, cached, purpose)
            .await?
        {
            Some(read) => self.serve_view(tenant.id(), caller, &read).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns the smallest conversation id of these keys after `after`. The ids are spread over all data groups.
    pub async fn next_conversation(
        &self,
        kids: &[Kid],
        after: Option<&ConversationId>,
    ) -> ApiResult<Option<ConversationId>> {
        let after = after.copied();
        let mut first = Vec::new();
        for group in self.context.groups.data() {
            first.extend(
                kids.iter()
                    .map(|&kid| group.ask(ConversationIdsOf { kid, after, rows: 1 })),
            );
        }
        Ok(try_join_all(first).await?.into_iter().flatten().min())
    }

    /// Returns a conversation's current state, for the response to the caller that changed it. That is a read,
    /// so all content is withheld if a read for the purpose would fail.
    pub async fn changed_view(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        cached: &Arc<CachedConversation>,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        let view = self.permitted_view(tenant, caller, cached, purpose).await;
        view.map_err(ApiError::after_the_effect)
    }

    /// Like [`Self::changed_view`], for a call that has changed nothing.
    pub async fn permitted_view(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        cached: &Arc<CachedConversation>,
        purpose: &str,
    ) -> ApiResult<ConversationView> {
        self.context.barriers(&cached.id).await?;
        let keys = self.context.known_tenant(tenant).await?;
        let reader = caller.reader()?;
        cached.learn_visitor(&self.context.groups).await?;
        let read = self
            .gate
            .read_if_permitted(&keys, &reader, Arc::clone(cached), purpose)
            .await?;
        // Even without content, the view has the assignee and counts the notes.
        let viewer = self.gate.viewer(&keys, &reader, &cached.id).await?;
        drop(keys);
        match read {
            Some(read) => self.serve_view(tenant, caller, &read).await,
            None => {
                self.decrypt_view(
                    &Permitted::without_content(self.rows(&cached.id).await?),
                    viewer.unwrap_or(Viewer::SUBJECT),
                )
                .await
            }
        }
    }

    /// Returns what a reader may see of a conversation, and notes the read in the ledger.
    async fn serve_view(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        read: &PermittedRead,
    ) -> ApiResult<ConversationView> {
        let visit = self.ledger.visit_conversation(tenant, caller, read).await?;
        let permitted = self
            .gate
            .permit_view(read, self.rows(&read.conversation().id).await?)?;
        self.ledger.note_view(visit.as_ref(), &permitted);
        self.decrypt_view(&permitted, read.viewer()).await
    }

    /// Reads a conversation, without a barrier.
    pub async fn rows(&self, id: &ConversationId) -> ApiResult<EncryptedView> {
        let query = (ConversationOf(*id), HeadOf(*id), ParticipantsOf(*id));
        let (row, head, participants) = self.context.groups.of(id).ask(query).await?;
        let (row, head) = row
            .zip(head)
            .ok_or_else(|| conversation_not_found("conversation"))?;
        Ok(EncryptedView::new(*id, row, head, participants))
    }

    /// Decrypts a conversation, with as much of what a desk has stored as the viewer may see.
    pub async fn decrypt_view(
        &self,
        permitted: &Permitted<EncryptedView>,
        viewer: Viewer,
    ) -> ApiResult<ConversationView> {
        let row = &permitted.row;
        let (naming, withheld) = self.cipher.decrypt_naming(permitted)?;
        let mut view = ConversationView {
            id: permitted.id,
            profile: row.profile,
            naming,
            participants: self.cipher.decrypt_participants(permitted)?,
            state: permitted.head.state,
            retention_class: self.retention.retention_name(&row.tenant, row.retention)?,
            purposes: row.purposes.clone(),
            created: row.created,
            head: permitted.head.last_seq,
            withheld,
            desk: DeskView::default(),
        };
        self.add_desk(&mut view, permitted, viewer).await?;
        Ok(view)
    }
}

/// Converts an unexpected reply into an error: the operation was rejected, or the reply has the wrong type.
pub fn reply_error(reply: &Reply) -> ApiError {
    if let Reply::Rejected(rejection) = reply {
        return rejection_error(rejection);
    }
    ApiError::internal("unexpected reply to an operation")
}
