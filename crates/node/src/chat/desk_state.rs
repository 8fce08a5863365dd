//! Adds what a desk has stored about a conversation to its view.

use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{Details, ReadMarker};
use eunoe_types::{ConversationId, Seq};

use super::{ChatService, ConversationView, MaybeErased, Reader};
use crate::api_error::ApiResult;

pub(crate) fn details_name(id: &ConversationId) -> RecordName {
    RecordName::new(Collection::Details, id.kid(), [])
}

pub(crate) fn marker_name(id: &ConversationId, participant: u32) -> RecordName {
    RecordName::new(Collection::ReadMarker, id.kid(), participant.to_be_bytes())
}

impl ChatService {
    /// Adds what a desk has stored to a view, as far as the reader may see it. Labels and fields are served only
    /// with the title.
    pub(crate) fn add_desk(&self, view: &mut ConversationView, reader: &Reader) -> ApiResult<()> {
        let sight = self.sight(&view.id, reader)?;
        view.head = sight.shown(view.head);
        view.desk.removed = sight.desk.removed.iter().map(|number| *number as usize).collect();
        if matches!(reader, Reader::Visitor(_)) {
            return Ok(());
        }
        let is_present = |at: &usize| {
            view.participants
                .get(*at)
                .is_some_and(|it| it.withheld || it.subject != MaybeErased::Erased)
        };
        view.desk.assignee = sight
            .desk
            .assignee
            .map(|number| number as usize)
            .filter(is_present);
        if sight.desk.has_records && matches!(view.naming, MaybeErased::Ok(_)) {
            let stored = self.context.records().get::<Details>(&details_name(&view.id))?;
            view.desk.details = stored.map(|it| it.value).unwrap_or_default();
        }
        Ok(())
    }

    /// Adds the read markers of the participants whose references the view has.
    pub(crate) fn add_read_markers(&self, view: &mut ConversationView, reader: &Reader) -> ApiResult<()> {
        let sight = self.sight(&view.id, reader)?;
        for (number, person) in (0..).zip(&view.participants).filter(|_| sight.desk.has_records) {
            if let Some(marker) = self
                .context
                .records()
                .get::<ReadMarker>(&marker_name(&view.id, number))?
                && person.subject != MaybeErased::Erased
            {
                view.desk
                    .read_markers
                    .push((number as usize, sight.shown(Seq(marker.value.seq))));
            }
        }
        Ok(())
    }
}
