//! Adds what a desk has stored about a conversation to its view.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Viewer;
use eunoe_core::record::RecordName;
use eunoe_proto::chat::DetailPurpose;
use eunoe_proto::record::{Details, ReadMarker};
use eunoe_types::{ConversationId, Seq, limits};

use super::{ChatService, ConversationView};
use crate::cipher::decrypt::MaybeErased;
use crate::gate::permitted::Permitted;
use crate::records::{Opened, Records};
use crate::storage::content::{Naming, ROW_CONVERSATION};
use crate::storage::encrypted::{EncryptedView, ObsoletePurpose};
use crate::storage::naming::marker_name;

fn is_served(record: &Opened<Details>, obsolete: &[ObsoletePurpose]) -> bool {
    let purpose = obsolete
        .iter()
        .find(|it| record.name.id.first() == Some(&it.number));
    purpose.is_none_or(|it| it.current_key.is_some_and(|key| record.refs.contains(key)))
}

/// Names the details of a record, or only states that it has some that are withheld.
fn purpose_of(record: &Opened<Details>, purposes: &[String], is_served: bool) -> Option<DetailPurpose> {
    let purpose = purposes.get(usize::from(*record.name.id.first()?))?.clone();
    let details = &record.value;
    let named = DetailPurpose {
        labels: details.labels.clone(),
        fields: details.fields.keys().cloned().collect(),
        title: !details.title.is_empty(),
        ..DetailPurpose::default()
    };
    match is_served {
        true => Some(DetailPurpose { purpose, ..named }),
        false => (named != DetailPurpose::default()).then(|| DetailPurpose {
            purpose,
            withheld: true,
            ..DetailPurpose::default()
        }),
    }
}

/// Returns the records of a conversation's labels and fields, without those of obsolete purposes.
pub async fn stored_details(
    records: Records<'_>,
    prefix: &Permitted<RecordName>,
    obsolete: &[ObsoletePurpose],
) -> ApiResult<Vec<Opened<Details>>> {
    let mut found = Vec::new();
    let mut after = None;
    loop {
        let (page, last) = records
            .fetch_page_permitted::<Details>(prefix, after.as_ref(), limits::PAGE_MAX)
            .await?;
        found.extend(page.into_iter().filter(|record| is_served(record, obsolete)));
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
            let mut stored = stored_details(self.context.records(), &name, &[]).await?;
            let purposes = stored.iter().filter(|_| !viewer.is_visitor);
            let purposes =
                purposes.filter_map(|it| purpose_of(it, &view.purposes, is_served(it, &permitted.obsolete)));
            view.desk.detail_purposes = purposes.collect();
            stored.retain(|it| is_served(it, &permitted.obsolete));
            details = merged(&stored);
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

    /// Encrypts a conversation's own row without its title.
    pub async fn encrypt_untitled(&self, id: &ConversationId) -> ApiResult<Vec<u8>> {
        let stored = Permitted::for_write(self.rows(id).await?);
        let old = self.cipher.decrypt_naming(&stored)?.0.ok();
        let naming = Naming {
            title: String::new(),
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
