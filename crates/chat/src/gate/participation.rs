//! Decides whether a reader takes part in a conversation, and in which role.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::DataGroup;
use eunoe_core::data::{DeskOf, DeskRow, ParticipantByKey, ParticipantKind, ParticipantRow, Viewer};
use eunoe_custody::Tenant;
use eunoe_types::ConversationId;

use super::PolicyGate;
use crate::call::caller::Reader;

impl PolicyGate {
    /// Returns a reader's place in a conversation of its tenant, or `None` if it may not read it. Pass the
    /// barriers first.
    pub async fn viewer(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        id: &ConversationId,
    ) -> ApiResult<Option<Viewer>> {
        let (Reader::Participant(subject) | Reader::Visitor(subject)) = reader else {
            return Ok(Some(Viewer::TENANT));
        };
        let Some(kid) = self.find_subject(tenant, subject)? else {
            return Ok(None);
        };
        let (participant, desk) = self
            .context
            .groups
            .of(id)
            .ask((ParticipantByKey(*id, kid), DeskOf(*id)))
            .await?;
        Ok(place_of(reader, participant, &desk))
    }

    /// Like [`viewer`](Self::viewer), for several conversations of one group.
    pub async fn viewers(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        group: DataGroup<'_>,
        ids: &[ConversationId],
    ) -> ApiResult<Vec<Option<Viewer>>> {
        let (Reader::Participant(subject) | Reader::Visitor(subject)) = reader else {
            return Ok(vec![Some(Viewer::TENANT); ids.len()]);
        };
        let Some(kid) = self.find_subject(tenant, subject)? else {
            return Ok(vec![None; ids.len()]);
        };
        let queries = Vec::from_iter(ids.iter().map(|id| (ParticipantByKey(*id, kid), DeskOf(*id))));
        let rows = group.ask_all(&queries).await?.into_iter();
        Ok(rows
            .map(|(participant, desk)| place_of(reader, participant, &desk))
            .collect())
    }
}

/// Returns the place of a reader who is a person, from their participant row.
fn place_of(reader: &Reader, participant: Option<(u32, ParticipantRow)>, desk: &DeskRow) -> Option<Viewer> {
    let (number, row) = participant?;
    let is_visitor = row.kind == ParticipantKind::Visitor;
    let may_read = (is_visitor || !matches!(reader, Reader::Visitor(_))) && !desk.removed.contains(&number);
    may_read.then_some(Viewer {
        member: Some(number),
        is_visitor,
    })
}
