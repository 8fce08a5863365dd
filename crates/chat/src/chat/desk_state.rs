//! Adds what a desk has stored about a conversation to its view.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::Viewer;
use eunoe_core::record::RecordName;
use eunoe_proto::record::{Details, ReadMarker};
use eunoe_types::{Seq, limits};

use super::{ChatService, ConversationView};
use crate::cipher::decrypt::MaybeErased;
use crate::gate::permitted::Permitted;
use crate::records::{Opened, Records};
use crate::storage::encrypted::{EncryptedView, ObsoletePurpose};
use crate::storage::naming::marker_name;

/// Returns the records of a conversation's labels and fields, without those of obsolete purposes.
pub async fn stored_details(
    records: Records<'_>,
    prefix: &Permitted<RecordName>,
    obsolete: &[ObsoletePurpose],
) -> ApiResult<Vec<Opened<Details>>> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let (page, last) = records
            .fetch_page_permitted::<Details>(prefix, after.as_ref(), limits::PAGE_MAX)
            .await?;
        found.extend(page.into_iter().filter(|record| {
            let purpose = obsolete
                .iter()
                .find(|it| record.name.id.first() == Some(&it.number));
            purpose.is_none_or(|it| it.current_key.is_some_and(|key| record.refs.contains(key)))
        }));
        after = last;
        if after.is_none() {
            return Ok(found);
        }
    }
}

/// Returns the labels and fields of several records as one.
pub fn merged(records: &[Opened<Details>]) -> Details {
    let mut all = Details::default();
    for record in records {
        all.labels.extend(record.value.labels.iter().cloned());
        all.fields.extend(record.value.fields.clone());
    }
    all.labels.sort_unstable();
    all.labels.dedup();
    all
}

impl ChatService {
    /// Adds what a desk has stored to a view, as far as the viewer may see it.
    pub(super) async fn add_desk(
        &self,
        view: &mut ConversationView,
        permitted: &Permitted<EncryptedView>,
        viewer: Viewer,
    ) -> ApiResult<()> {
        let sight = self.sight(&view.id, viewer).await?;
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
        if let Some(name) = permitted
            .details()
            .filter(|_| sight.desk.has_records && matches!(view.naming, MaybeErased::Ok(_)))
        {
            view.desk.details =
                merged(&stored_details(self.context.records(), &name, &permitted.obsolete).await?);
        }
        Ok(())
    }

    /// Adds the read markers of the participants whose references the view has.
    pub async fn add_read_markers(&self, view: &mut ConversationView, viewer: Viewer) -> ApiResult<()> {
        let sight = self.sight(&view.id, viewer).await?;
        for (number, person) in (0..).zip(&view.participants).filter(|_| sight.desk.has_records) {
            if let Some(marker) = self
                .context
                .records()
                .fetch::<ReadMarker>(&marker_name(&view.id, number))
                .await?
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
