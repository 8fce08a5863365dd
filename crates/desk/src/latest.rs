//! Finds a conversation's preview and unread messages, from its newest messages or from one more than before.

use std::sync::Arc;

use eunoe_chat::cipher::decrypt::{MaybeErased, MessageView, ParticipantView};
use eunoe_chat::cipher::shared::SharedDecryption;
use eunoe_chat::gate::permitted_read::PermittedRead;
use eunoe_chat::ledger::buffer::Visit;
use eunoe_chat::ledger::capture::Reading;
use eunoe_chat::messaging::{LiveMessage, page_size};
use eunoe_chat::storage::content::PartContent;
use eunoe_chat::storage::encrypted::EncryptedPage;
use eunoe_chat::storage::naming::marker_name;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{
    MessageAt, MessageRef, OlderMessages, Page, ParticipantKind, Route, RouteAndLast, Viewer,
};
use eunoe_proto::record::ReadMarker;
use eunoe_types::{ConversationId, Seq, TimeMs, content_type};

use super::DeskService;
use crate::search_index::texts::texts;

/// Characters of a preview.
const PREVIEW_CHARS: usize = 200;
/// The batches of the newest messages in which the preview and unread messages are sought.
const BATCHES: [usize; 6] = [4, 16, 80, 300, 300, 300];
/// The number of messages other than annotations among which they are sought.
const SOUGHT_MAX: usize = 100;

/// What the newest messages of a conversation add to its entry.
pub struct Latest {
    /// The last readable one.
    pub preview: Option<Preview>,
    /// The unread ones.
    pub unread: Unread,
}

/// The start of a message.
pub struct Preview {
    /// Its first characters, or the name of its attachment.
    pub text: String,
    /// Its author.
    pub author: ParticipantView,
    /// Whether it is a private note.
    pub is_private: bool,
}

/// What a new message changes in an entry.
pub struct InboxUpdate {
    /// The conversation.
    pub id: ConversationId,
    /// The message's number.
    pub head: Seq,
    /// Its time.
    pub activity: TimeMs,
    /// Its start.
    pub preview: Preview,
    /// The unread messages, including it.
    pub unread: Unread,
}

/// Which of a conversation's newest messages one viewer has not read. It has no content.
#[derive(Clone, Copy)]
pub struct Unread {
    /// The participant, or else any agent.
    viewer: Option<u32>,
    /// The viewer's read marker.
    marker: Seq,
    /// A bit for each of the messages that are sought, the newest lowest.
    messages: u128,
}

/// What a message means for the unread ones.
#[derive(PartialEq, Eq)]
enum Standing {
    Unread,
    /// It does not count.
    Ignored,
    /// The viewer has read it and all before it.
    Read,
}

impl Unread {
    /// Their number.
    pub fn count(&self) -> u32 {
        (self.messages & ((1 << SOUGHT_MAX) - 1)).count_ones()
    }

    /// The message must be substantial.
    fn standing(&self, message: &MessageView, author: u32) -> Standing {
        let kind = message.author.kind;
        let is_answer = self
            .viewer
            .map_or(kind == ParticipantKind::Agent && !message.is_private, |own| {
                own == author
            });
        if is_answer || message.seq <= self.marker {
            Standing::Read
        } else if self.viewer.is_some() || kind == ParticipantKind::Visitor {
            Standing::Unread
        } else {
            Standing::Ignored
        }
    }

    fn followed_by(self, standing: &Standing) -> Self {
        let messages = match standing {
            Standing::Unread => self.messages << 1 | 1,
            Standing::Ignored => self.messages << 1,
            Standing::Read => 0,
        };
        Self { messages, ..self }
    }
}

/// A permitted read of a conversation, and how the ledger records it.
pub(crate) struct Access {
    pub(crate) read: PermittedRead,
    pub(crate) visit: Option<Arc<Visit>>,
    pub(crate) reading: Reading,
}

/// A conversation's newest message, which all watches of a node share.
pub(crate) struct Newest {
    /// See [`Route::revised`](eunoe_core::data::Route::revised). It is from the same state as the message.
    pub(crate) revised: u64,
    pub(crate) seq: Seq,
    page: Page,
    /// The message from apply, whose decryption the subscribers of feeds share too.
    applied: Option<Arc<LiveMessage>>,
    decryption: SharedDecryption,
}

/// Whether a message has readable content, and is neither a reaction nor an event.
fn is_substantial(message: &MessageView) -> bool {
    let mut readable = message
        .parts
        .iter()
        .filter(|part| part.content != MaybeErased::Erased)
        .peekable();
    readable.peek().is_some()
        && readable.all(|part| {
            !matches!(&part.content, MaybeErased::Ok(PartContent::Data { content_type: name, .. })
                if [content_type::REACTION, content_type::EVENT].contains(&name.as_str()))
        })
}

/// Whether all that can be read of a message is white space.
fn is_blank(message: &MessageView) -> bool {
    message.parts.iter().all(|part| match &part.content {
        MaybeErased::Ok(PartContent::Text(text)) => text.trim().is_empty(),
        MaybeErased::Ok(_) => false,
        MaybeErased::Erased => true,
    })
}

impl DeskService {
    /// Reads the preview, and the messages up to `head` that a participant, or else any agent, has not read.
    pub(crate) async fn latest(&self, access: &Access, head: Seq, viewer: Option<u32>) -> ApiResult<Latest> {
        let read = &access.read;
        let id = &read.conversation().id;
        let mut preview = None;
        let mut unread = Unread {
            viewer,
            marker: self.read_marker(read, viewer).await?,
            messages: 0,
        };
        let mut next = head;
        let mut is_counting = true;
        let mut sought = 0;
        for rows in BATCHES {
            if next == Seq(0) || sought == SOUGHT_MAX || (!is_counting && preview.is_some()) {
                break;
            }
            let query = OlderMessages {
                id: *id,
                viewer: read.viewer(),
                newest: next,
                limit: page_size::limit(rows),
            };
            let (mut page, _) = self.context.groups.of(id).ask(query).await?;
            next = page.messages.last().map_or(Seq(0), |(seq, _)| Seq(seq.0 - 1));
            page.retain(SOUGHT_MAX - sought, |row| !row.is_annotation());
            let page = self.gate.permit_page(read, page)?;
            let messages = self.cipher.decrypt_page(id, &page)?;
            for (age, (message, (_, row))) in (sought..).zip(messages.iter().zip(&page.messages)) {
                if !is_substantial(message) {
                    continue;
                }
                let standing = unread.standing(message, row.participant);
                is_counting &= standing != Standing::Read;
                unread.messages |= u128::from(is_counting && standing == Standing::Unread) << age;
                if preview.is_none() && !is_blank(message) {
                    preview = Some(self.preview(access, &page, message)?);
                }
            }
            sought += messages.len();
        }
        Ok(Latest { preview, unread })
    }

    async fn read_marker(&self, read: &PermittedRead, viewer: Option<u32>) -> ApiResult<Seq> {
        let id = &read.conversation().id;
        let sight = self.chat.sight(id, read.viewer()).await?;
        let Some(number) = viewer.filter(|_| sight.desk.has_records) else {
            return Ok(Seq(0));
        };
        let marker = self
            .context
            .records()
            .fetch::<ReadMarker>(&marker_name(id, number))
            .await?;
        Ok(sight.shown(Seq(marker.map_or(0, |it| it.value.seq))))
    }

    fn preview(&self, access: &Access, page: &EncryptedPage, message: &MessageView) -> ApiResult<Preview> {
        let conversation = access.read.conversation();
        self.ledger.note_message(
            access.visit.as_ref(),
            conversation,
            page,
            message.seq,
            access.reading,
        )?;
        let text = texts(message)
            .find(|text| !text.trim().is_empty())
            .unwrap_or_default();
        let end = text
            .char_indices()
            .nth(PREVIEW_CHARS)
            .map_or(text.len(), |(at, _)| at);
        Ok(Preview {
            text: text[..end].to_owned(),
            author: message.author.clone(),
            is_private: message.is_private,
        })
    }

    /// Returns a conversation's newest message: the `applied` one, or else read without a scan. `None` if it has none, or no
    /// route. A note is not marked as one, because it changes the route.
    pub(crate) async fn newest(
        &self,
        id: ConversationId,
        applied: Option<(Route, Arc<LiveMessage>)>,
    ) -> ApiResult<Option<Newest>> {
        let group = self.context.groups.of(&id);
        let last = match &applied {
            Some((route, message)) => Some((*route, message.seq, message.row.clone())),
            None => group.ask(RouteAndLast(id)).await?,
        };
        let Some(((route, seq, row), cached)) = last.zip(self.conversations.cached(&id).await?) else {
            return Ok(None);
        };
        let page = match cached.page_of(seq, &row) {
            Some(page) => page,
            None => {
                let query = MessageAt {
                    id,
                    viewer: Viewer::TENANT,
                    message: MessageRef::Seq(seq),
                };
                group.ask(query).await.inspect(|page| cached.remember(page))?
            }
        };
        Ok(Some(Newest {
            revised: route.revised,
            seq,
            page,
            applied: applied.map(|(_, message)| message),
            decryption: SharedDecryption::default(),
        }))
    }

    /// Returns what the newest message changes for a member of staff who has `unread` of those before it. `None` if it is
    /// no preview, so that an earlier message must be found.
    pub(crate) fn update(
        &self,
        access: &Access,
        newest: &Newest,
        unread: Unread,
    ) -> ApiResult<Option<InboxUpdate>> {
        let id = access.read.conversation().id;
        let page = self.gate.permit_page(&access.read, newest.page.clone())?;
        let decryption = newest
            .applied
            .as_ref()
            .map_or(&newest.decryption, |it| &it.decryption);
        let messages = decryption.decrypt(&self.cipher, &id, &page)?;
        let Some((message, (_, row))) = messages.iter().zip(&page.messages).next() else {
            return Ok(None);
        };
        if !is_substantial(message) || is_blank(message) {
            return Ok(None);
        }
        Ok(Some(InboxUpdate {
            id,
            head: message.seq,
            activity: message.time,
            preview: self.preview(access, &page, message)?,
            unread: unread.followed_by(&unread.standing(message, row.participant)),
        }))
    }
}
