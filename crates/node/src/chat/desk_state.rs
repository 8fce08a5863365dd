//! Adds what a desk has stored about a conversation to its view.

use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{Details, ReadMarker};
use eunoe_types::{ConversationId, Seq};

use super::{ChatService, ConversationView, MaybeErased};
use crate::api_error::ApiResult;
use crate::gate::participation::Viewer;
use crate::gate::permitted::Permitted;

pub(crate) fn details_name(id: &ConversationId) -> RecordName {
    RecordName::new(Collection::Details, id.kid(), [])
}

pub(crate) fn marker_name(id: &ConversationId, participant: u32) -> RecordName {
    RecordName::new(Collection::ReadMarker, id.kid(), participant.to_be_bytes())
}

impl ChatService {
    /// Adds what a desk has stored to a view, as far as the viewer may see it.
    pub(super) fn add_desk(
        &self,
        view: &mut ConversationView,
        details: Option<Permitted<RecordName>>,
        viewer: Viewer,
    ) -> ApiResult<()> {
        let sight = self.sight(&view.id, viewer)?;
        view.head = sight.shown(view.head);
        view.desk.removed = sight.desk.removed.iter().map(|number| *number as usize).collect();
        if viewer.is_visitor {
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
        if let Some(name) =
            details.filter(|_| sight.desk.has_records && matches!(view.naming, MaybeErased::Ok(_)))
        {
            let stored = self.context.records().get_permitted::<Details>(&name)?;
            view.desk.details = stored.map(|it| it.value).unwrap_or_default();
        }
        Ok(())
    }

    /// Adds the read markers of the participants whose references the view has.
    pub(crate) fn add_read_markers(&self, view: &mut ConversationView, viewer: Viewer) -> ApiResult<()> {
        let sight = self.sight(&view.id, viewer)?;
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
