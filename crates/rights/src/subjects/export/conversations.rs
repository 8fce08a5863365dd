//! Exports a person's conversations, messages and attachments.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_chat::cipher::decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
use eunoe_chat::gate::permit;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::gate::permitted_read::Authorship;
use eunoe_chat::messaging::attachment::send::CHUNK_BYTES;
use eunoe_chat::storage::attachment::stored;
use eunoe_chat::storage::content::PartContent;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::storage::scan;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{self, ConversationRow, MessageRow, ParticipantKind};
use eunoe_proto::chat::{Attachment, Heartbeat};
use eunoe_proto::rights::AttachmentPiece;
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_types::{AttachmentId, ConversationId, Fault, KeyRefs, Kid, Seq};

use super::scope::{Author, Scope, Share};
use super::stream::{Export, ExportItem};

/// Number of uploads read per batch.
const UPLOADS: usize = 64;

/// Replaces the reference of a participant other than the person with their role and number.
fn anonymise(view: &mut ParticipantView, own: &[Kid], number: usize, kid: Kid) {
    let role = match view.kind {
        ParticipantKind::Visitor => "visitor",
        ParticipantKind::Agent => "agent",
        ParticipantKind::Bot => "bot",
    };
    if !own.contains(&kid) {
        view.subject = MaybeErased::Ok(format!("{role} {}", number + 1));
    }
}

impl Export {
    pub(super) async fn send_conversations(&mut self) -> ApiResult<()> {
        let mut after = None;
        loop {
            let next = self
                .rights
                .chat
                .next_conversation(&self.own, after.as_ref())
                .await?;
            let Some(id) = next else { return Ok(()) };
            self.rights.context.keys.barrier().await?;
            if self.rights.context.keys.key(id.kid())?.is_some() {
                self.send_conversation(&id).await?;
            }
            after = next;
        }
    }

    async fn send_conversation(&mut self, id: &ConversationId) -> ApiResult<()> {
        let mut rows = self.rights.chat.rows(id).await?;
        let own = Arc::clone(&self.own);
        let row = rows.row.clone();
        let people = rows.participants.iter().map(|row| row.kid).collect::<Vec<_>>();
        let scope = Scope {
            own: &own,
            profile: row.profile,
            is_whole: Scope::is_about(&own, row.profile, &rows.participants),
            is_portable: self.is_portable,
        };
        if !people.iter().any(|kid| own.contains(kid)) && !self.is_named_visibly(id).await? {
            return Ok(());
        }
        rows.is_withheld = !scope.is_whole;
        let mut view = self
            .rights
            .chat
            .decrypt_view(&Permitted::for_subject_export(rows), self.viewer)
            .await?;
        view.withheld = !scope.is_whole;
        self.rights.chat.add_read_markers(&mut view, self.viewer).await?;
        let is_own = |at: &usize| people.get(*at).is_some_and(|kid| own.contains(kid));
        view.desk.read_markers.retain(|(at, _)| is_own(at));
        view.desk.assignee = view.desk.assignee.filter(|at| scope.is_whole || is_own(at));
        if self.is_portable {
            view.desk = Default::default();
        }
        for (person, (number, kid)) in view.participants.iter_mut().zip(people.into_iter().enumerate()) {
            anonymise(person, &own, number, kid);
        }
        self.summary.conversations += 1;
        self.send(ExportItem::Conversation(Box::new(view)), &[id.kid()].into())
            .await?;
        let mut after = Seq(0);
        while let Some(last) = self.send_batch(id, &row, &scope, after).await? {
            after = last;
        }
        // An upload may be meant for a note.
        match self.is_portable || self.viewer.is_visitor {
            true => Ok(()),
            false => self.send_uploads(id).await,
        }
    }

    /// Whether the reader may learn that a conversation is about the person. A visitor may not if only notes are.
    async fn is_named_visibly(&self, id: &ConversationId) -> ApiResult<bool> {
        if !self.viewer.is_visitor {
            return Ok(true);
        }
        let mut after = Seq(0);
        loop {
            let page = scan::messages_after(&self.rights.context.groups, id, self.viewer, after).await?;
            let Some((last, _)) = page.messages.last() else {
                return Ok(false);
            };
            if page
                .key_sets
                .values()
                .any(|set| self.own.iter().any(|kid| set.refs.contains(*kid)))
            {
                return Ok(true);
            }
            after = *last;
        }
    }

    /// Sends the batch of messages after `after`, and returns the last one that it read.
    async fn send_batch(
        &mut self,
        id: &ConversationId,
        row: &ConversationRow,
        scope: &Scope<'_>,
        after: Seq,
    ) -> ApiResult<Option<Seq>> {
        let rights = Arc::clone(&self.rights);
        let page = scan::messages_after(&rights.context.groups, id, self.viewer, after).await?;
        let Some((last, _)) = page.messages.last() else {
            return Ok(None);
        };
        let last = *last;
        let authors = page.participants.clone();
        rights.context.keys.barrier().await?;
        let facts = |(_, message): &(Seq, MessageRow)| {
            let purpose = row
                .purposes
                .get(usize::from(message.purpose))
                .map_or("", String::as_str);
            let (is_blocked, is_owner) = self.owners_of(message, &page, row, purpose)?;
            Ok((message.participant, self.covers(purpose), is_blocked, is_owner))
        };
        let facts = page.messages.iter().map(facts).collect::<ApiResult<Vec<_>>>()?;
        let keys = self.keys_of(id, &page)?;
        let sent = self.summary.messages;
        for (mut message, (number, is_covered, is_blocked, is_owner)) in rights
            .cipher
            .decrypt_page(id, &Permitted::for_subject_export(page.into()))?
            .into_iter()
            .zip(facts)
        {
            let author = authors.get(&number).ok_or_else(|| {
                rights
                    .cipher
                    .damaged(id, Fault::broken("a message's author is missing"))
            })?;
            if !is_covered
                || !self
                    .select_parts(
                        scope,
                        Author {
                            row: author,
                            is_owner,
                            is_blocked,
                        },
                        &mut message,
                    )
                    .await?
            {
                continue;
            }
            anonymise(&mut message.author, scope.own, number as usize, author.kid);
            self.drop_expired_attachments(id, &mut message).await?;
            let attachments = attachments_of(&message);
            self.summary.messages += 1;
            self.send(ExportItem::Message(Box::new(message)), &keys).await?;
            for (attachment, described) in attachments {
                self.send_attachment(id, attachment, described).await?;
            }
        }
        if self.summary.messages == sent {
            self.send_record(Item::Heartbeat(Heartbeat {})).await?;
        }
        Ok(Some(last))
    }

    /// Returns whether another owner blocks a message, and [`Author::is_owner`].
    fn owners_of(
        &self,
        message: &MessageRow,
        page: &data::Page,
        conversation: &ConversationRow,
        purpose: &str,
    ) -> ApiResult<(bool, bool)> {
        let author = page.participants.get(&message.participant);
        let staff = author.and_then(|it| Authorship::of(message, it).annotating_staff(conversation.profile));
        let author = author.filter(|it| it.kid != conversation.principal);
        let mut is_blocked = false;
        let mut is_owner = !message.sections.is_empty();
        for set in message
            .sections
            .iter()
            .filter_map(|it| page.key_sets.get(&it.key_set))
        {
            is_blocked |= self.is_blocked_by_another(&set.refs, purpose, staff)?;
            is_owner &= author.is_some_and(|it| set.refs.contains(it.kid));
        }
        Ok((is_blocked, is_owner))
    }

    /// Returns the keys on which the readable content of a page depends.
    fn keys_of(&self, id: &ConversationId, page: &data::Page) -> ApiResult<Arc<[Kid]>> {
        let mut keys = BTreeSet::from([id.kid()]);
        for set in page.key_sets.values() {
            if self.rights.context.keys.content_key(&set.refs)?.is_some() {
                keys.extend(set.refs.as_slice().iter().map(|key| key.kid));
            }
        }
        Ok(keys.into_iter().collect())
    }

    /// Returns whether another owner of content is restricted, or has ended the purpose for which it was
    /// stored. The annotation of `staff` does not end with their purposes.
    fn is_blocked_by_another(&self, refs: &KeyRefs, purpose: &str, staff: Option<Kid>) -> ApiResult<bool> {
        let rules = self.rights.gate.rules(self.subject.tenant)?;
        for other in refs.owners().filter(|key| !self.own.contains(&key.kid)) {
            let cached = self.rights.gate.status(&rules, other.kid)?;
            let status = cached.as_ref().map(|cached| &cached.status);
            let has_ended = staff != Some(other.kid) && permit::is_obsolete(status, purpose, refs);
            if permit::is_restricted(status) || has_ended {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Marks the parts whose attachment is gone as erased. An attachment expires with the day of its upload,
    /// which may be before its message's.
    async fn drop_expired_attachments(
        &self,
        conversation: &ConversationId,
        message: &mut MessageView,
    ) -> ApiResult<()> {
        for part in &mut message.parts {
            let MaybeErased::Ok(PartContent::Attachment { id, .. }) = &part.content else {
                continue;
            };
            let stored = stored(&self.rights.context.groups, conversation, id).await?;
            let key = stored.map_or(Ok(None), |stored| {
                self.rights.context.keys.content_key(&stored.keys.refs)
            })?;
            if key.is_none() {
                *part = PartView::missing(false);
            }
        }
        Ok(())
    }

    /// Removes the parts that are not the person's data, and returns whether the message is exported.
    async fn select_parts(
        &mut self,
        scope: &Scope<'_>,
        author: Author<'_>,
        message: &mut MessageView,
    ) -> ApiResult<bool> {
        let mut is_exported = message.parts.is_empty() && scope.share(author, &[]) != Share::Unrelated;
        for part in &mut message.parts {
            let mut about = Vec::new();
            for reference in &part.about {
                let tenant = self.rights.context.known_tenant(&self.subject.tenant_id).await?;
                about.push(
                    self.rights
                        .gate
                        .resolve(&tenant, reference, Reach::Named)?
                        .without_waiting(Waiting::NotServed)
                        .iter()
                        .any(|kid| scope.own.contains(kid)),
                );
            }
            let share = scope.share(author, &about);
            is_exported |= share != Share::Unrelated;
            // The references of other people are the platform's words, and not the author's.
            let mut is_own = about.into_iter();
            part.about.retain(|_| is_own.next() == Some(true));
            if share != Share::Content && matches!(part.content, MaybeErased::Ok(_)) {
                self.summary.omitted_parts += u64::from(share == Share::Omitted);
                *part = PartView::missing(true);
                message.withheld = true;
            }
        }
        Ok(is_exported)
    }

    /// Sends the uploads that no message refers to and that only the person's keys encrypt.
    async fn send_uploads(&mut self, id: &ConversationId) -> ApiResult<()> {
        let rights = Arc::clone(&self.rights);
        let groups = &rights.context.groups;
        let mut after = (*id, AttachmentId::default());
        loop {
            let page = groups
                .of(id)
                .ask(data::UploadsAfter {
                    after: Some(after),
                    rows: UPLOADS,
                })
                .await?;
            for (name, _) in page
                .iter()
                .take_while(|((conversation, _), _)| conversation == id)
            {
                let stored = stored(groups, id, &name.1).await?;
                let Some(stored) = stored.filter(|stored| stored.row.complete) else {
                    continue;
                };
                // An erased key has no parent any more, and would look like another person's.
                if rights.context.keys.content_key(&stored.keys.refs)?.is_none() {
                    continue;
                }
                let mut own = Vec::new();
                for kid in stored.keys.owners() {
                    let key = groups.key_state(&kid)?;
                    own.push(
                        self.own
                            .iter()
                            .any(|own| *own == kid || key.is_some_and(|key| key.parent == Some(*own))),
                    );
                }
                // Staff may have uploaded it before any visitor joined.
                if own.is_empty() || own.contains(&false) {
                    self.summary.omitted_parts += u64::from(own.contains(&true));
                } else {
                    self.send_attachment(id, name.1, Attachment::default()).await?;
                }
            }
            match page.last() {
                Some((last, _)) if last.0 == *id => after = *last,
                Some(_) | None => return Ok(()),
            }
        }
    }

    async fn send_attachment(
        &mut self,
        conversation: &ConversationId,
        id: AttachmentId,
        described: Attachment,
    ) -> ApiResult<()> {
        let rights = Arc::clone(&self.rights);
        let stored = stored(&rights.context.groups, conversation, &id).await?;
        let stored = Permitted::for_subject_export(stored.ok_or_else(ApiError::erased)?);
        let keys = stored.keys.refs.as_slice().iter().map(|key| key.kid).collect();
        rights.context.keys.barrier().await?;
        let attachment = Attachment {
            id: id.to_string(),
            size: rights.chat.size(conversation, &id, &stored).await?,
            ..described
        };
        for number in 0..stored.row.chunks {
            if number > 0 {
                rights.context.keys.barrier().await?;
            }
            let piece = AttachmentPiece {
                attachment: Some(attachment.clone()),
                offset: u64::from(number) * CHUNK_BYTES,
                chunk: rights
                    .chat
                    .decrypt_chunk(conversation, &id, number, &stored)
                    .await?
                    .expose()
                    .to_vec()
                    .into(),
            };
            self.send(ExportItem::Record(Box::new(Item::Attachment(piece))), &keys)
                .await?;
        }
        self.summary.attachments += 1;
        Ok(())
    }
}

/// Returns the attachments of a message's readable parts, each once.
fn attachments_of(message: &MessageView) -> Vec<(AttachmentId, Attachment)> {
    let mut found: Vec<(AttachmentId, Attachment)> = Vec::new();
    for part in &message.parts {
        if let MaybeErased::Ok(PartContent::Attachment {
            id,
            name,
            content_type,
            ..
        }) = &part.content
            && found.iter().all(|(earlier, _)| earlier != id)
        {
            let described = Attachment {
                name: name.clone(),
                content_type: content_type.clone(),
                ..Attachment::default()
            };
            found.push((*id, described));
        }
    }
    found
}
