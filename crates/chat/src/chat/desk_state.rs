//! Adds what a desk has stored about a conversation to its view.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Viewer;
use eunoe_core::record::RecordName;
use eunoe_proto::record::{Details, ReadMarker};
use eunoe_types::{ConversationId, Seq, limits};

use super::{ChatService, ConversationView};
use crate::cipher::decrypt::MaybeErased;
use crate::gate::permitted::Permitted;
use crate::records::{Opened, Records};
use crate::storage::content::{Naming, ROW_CONVERSATION};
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

/// Returns the labels, fields and title of several records as one.
pub fn merged(records: &[Opened<Details>]) -> Details {
    let mut all = Details::default();
    for record in records {
        all.labels.extend(record.value.labels.iter().cloned());
        all.fields.extend(record.value.fields.clone());
        if !record.value.title.is_empty() {
            all.title.clone_from(&record.value.title);
        }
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
        let mut details = Details::default();
        if let (Some(name), MaybeErased::Ok(naming)) = (permitted.details(), &mut view.naming)
            && sight.desk.has_records
        {
            details = merged(&stored_details(self.context.records(), &name, &permitted.obsolete).await?);
            if !details.title.is_empty() {
                naming.title = std::mem::take(&mut details.title);
            }
        }
        if viewer.is_visitor {
            return Ok(());
        }
        view.desk.details = details;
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
        Ok(())
    }

    /// Returns the title in a conversation's own row, unless it is erased.
    pub async fn first_title(&self, id: &ConversationId) -> ApiResult<Option<String>> {
        let stored = Permitted::for_write(self.rows(id).await?);
        Ok(self.cipher.decrypt_naming(&stored)?.0.ok().map(|it| it.title))
    }

    /// Encrypts a conversation's own row with another title.
    pub async fn encrypt_title(&self, id: &ConversationId, title: &str) -> ApiResult<Vec<u8>> {
        let stored = Permitted::for_write(self.rows(id).await?);
        let old = self.cipher.decrypt_naming(&stored)?.0.ok();
        let naming = Naming {
            title: title.to_owned(),
            ..old.ok_or_else(ApiError::erased)?
        };
        let mut kids = vec![id.kid(), stored.row.tenant];
        kids.extend(Some(stored.row.principal).filter(|kid| *kid != id.kid()));
        let refs = kids.into_iter().map(|kid| self.cipher.newest(kid));
        self.cipher.encrypt_row(
            refs.collect::<ApiResult<_>>()?,
            id,
            ROW_CONVERSATION,
            &naming.encode(),
        )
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
