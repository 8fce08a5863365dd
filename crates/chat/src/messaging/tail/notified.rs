//! Turns a notice into the event of one subscription, if its reader may get it.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationKeys, DeskOf, MessageSeq, Page, ParticipantRow, ParticipantsOf, Sight};
use eunoe_types::Seq;

use super::cursor::Cursor;
use super::notice::{EncryptedDraft, Notice};
use super::sizes::{FRAME_BYTES, page_bytes};
use super::subscription::{Subscriber, TailEvent};
use crate::cipher::decrypt::{MaybeErased, ParticipantView};
use crate::messaging::sight::admit;
use crate::storage::encrypted::EncryptedPage;

/// A notice with the rows that it refers to, which are not yet decrypted.
pub(super) enum UnsentNotice {
    Typing(ParticipantRow, bool),
    /// With the sequence number that the reader sees.
    ReadMarker(ParticipantRow, Seq),
    /// The page of a draft, and its number.
    Draft(EncryptedPage, u64),
}

impl UnsentNotice {
    /// Returns an upper bound on the size of its event.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Typing(..) | Self::ReadMarker(..) => FRAME_BYTES,
            Self::Draft(page, _) => page_bytes(page),
        }
    }
}

impl Cursor {
    /// Reads what a notice refers to. It is dropped if the group does not show its participant yet.
    pub(super) async fn read_notice(
        &self,
        subscriber: &Subscriber,
        notice: Notice,
    ) -> ApiResult<Option<UnsentNotice>> {
        let context = &subscriber.chat.context;
        let id = self.watched().conversation().id;
        let group = context.groups.of(&id);
        let viewer = self.watched().read.viewer();
        if viewer.member.is_some() {
            // No log orders the notice after the reader's removal, or after a note that a visitor must not count.
            context.barrier_of(group).await?;
        }
        let finished = match &notice {
            Notice::Draft(draft) => Some(MessageSeq(id, draft.id)),
            Notice::Typing(_) | Notice::ReadMarker(_) => None,
        };
        let participants = finished.is_none().then_some(ParticipantsOf(id));
        let query = (DeskOf(id), self.watched().keys_query(), participants, finished);
        let (desk, keys, participants, finished) = group.ask(query).await?;
        self.listener.learn(&keys);
        self.watched().note_visitor();
        let sight = Sight { desk, viewer };
        admit(&sight)?;
        let row = |number: u32| participants?.into_iter().nth(number as usize);
        Ok(match notice {
            Notice::Typing(it) => row(it.participant).map(|row| UnsentNotice::Typing(row, it.active)),
            Notice::ReadMarker(it) => {
                row(it.participant).map(|row| UnsentNotice::ReadMarker(row, sight.shown(it.seq)))
            }
            // The finished message may have been edited or redacted since.
            Notice::Draft(_) if finished.flatten().is_some() => None,
            Notice::Draft(draft) if draft.is_private && viewer.is_visitor => None,
            Notice::Draft(draft) => Some(self.watch_draft(&draft)),
        })
    }

    /// Learns the keys of a draft, so that their fences stop it in transit.
    fn watch_draft(&self, draft: &EncryptedDraft) -> UnsentNotice {
        let page = draft.page();
        self.listener.learn(&ConversationKeys {
            participants: page.participants.values().map(|it| (it.kid, it.kind)).collect(),
            key_sets: page.key_sets.values().cloned().collect(),
            ..ConversationKeys::default()
        });
        UnsentNotice::Draft(page, draft.number)
    }

    /// Returns the event of a notice, unless it is erased or withheld. Pass the control barrier first.
    pub(super) async fn decrypt_notice(
        &self,
        subscriber: &Subscriber,
        notice: UnsentNotice,
    ) -> ApiResult<Option<TailEvent>> {
        let Subscriber {
            chat, tenant, caller, ..
        } = subscriber;
        let watched = self.watched();
        Ok(match notice {
            UnsentNotice::Typing(row, active) => self.name(row)?.map(|who| TailEvent::Typing(who, active)),
            UnsentNotice::ReadMarker(row, seq) => {
                let who = self.name(row.clone())?;
                let Some(who) = who.filter(|it| it.subject != MaybeErased::Erased) else {
                    return Ok(None);
                };
                let served = Page {
                    participants: [(0, row)].into(),
                    ..Page::default()
                };
                let visit = chat
                    .ledger
                    .visit_conversation(tenant, caller, &watched.read)
                    .await?;
                chat.ledger
                    .note_delivery(visit.as_ref(), watched.conversation(), &served.into())?;
                Some(TailEvent::ReadMarker(who, seq))
            }
            UnsentNotice::Draft(page, number) => {
                let draft = watched.decrypt(page, None, tenant, caller).await?.pop();
                let draft = draft.filter(|it| it.is_readable());
                draft.map(|it| TailEvent::Draft(Box::new(it), number))
            }
        })
    }

    /// Decrypts a participant's reference, unless it is withheld.
    fn name(&self, row: ParticipantRow) -> ApiResult<Option<ParticipantView>> {
        let watched = self.watched();
        let chat = &watched.chat;
        let row = chat.gate.permit_reference(&watched.read, row)?;
        row.map(|row| chat.cipher.decrypt_participant(&watched.conversation().id, &row))
            .transpose()
    }
}
