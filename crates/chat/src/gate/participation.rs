//! Decides whether a reader takes part in a conversation, and in which role.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::DataGroup;
use eunoe_core::data::{DeskOf, DeskRow, ParticipantByKey, ParticipantKind, ParticipantRow, Viewer};
use eunoe_keyring::Tenant;
use eunoe_types::{ConversationId, Kid};

use super::PolicyGate;
use crate::call::caller::Reader;
use crate::storage::reach::{Reach, Waiting};

/// A person's place in a conversation.
pub struct Participant {
    /// Their number.
    pub number: u32,
    /// Their key and kind.
    pub row: ParticipantRow,
    /// Whether their access has ended.
    pub is_removed: bool,
}

/// Returns the place of one key in each of these conversations.
async fn places(
    group: DataGroup<'_>,
    kid: Kid,
    ids: &[ConversationId],
) -> ApiResult<Vec<Option<Participant>>> {
    let queries = Vec::from_iter(ids.iter().map(|id| (ParticipantByKey(*id, kid), DeskOf(*id))));
    let place = |(found, desk): (Option<(u32, ParticipantRow)>, DeskRow)| {
        found.map(|(number, row)| Participant {
            number,
            row,
            is_removed: desk.removed.contains(&number),
        })
    };
    Ok(group.ask_all(&queries).await?.into_iter().map(place).collect())
}

impl PolicyGate {
    /// Returns the current or former participant whom a reference names.
    pub async fn participant(
        &self,
        tenant: &Tenant,
        reference: &str,
        id: &ConversationId,
    ) -> ApiResult<Option<Participant>> {
        Ok(self
            .participants(tenant, reference, self.context.groups.of(id), &[*id])
            .await?
            .pop()
            .flatten())
    }

    async fn participants(
        &self,
        tenant: &Tenant,
        reference: &str,
        group: DataGroup<'_>,
        ids: &[ConversationId],
    ) -> ApiResult<Vec<Option<Participant>>> {
        let Some(current) = self.current_key(tenant, reference)? else {
            return Ok(ids.iter().map(|_| None).collect());
        };
        // The current key is in memory, and is nearly always the only one.
        let mut found = places(group, current, ids).await?;
        if found.iter().any(Option::is_none) {
            let named = self
                .resolve(tenant, reference, Reach::Named)?
                .without_waiting(Waiting::NotServed);
            for kid in named.into_iter().filter(|kid| *kid != current) {
                for (known, other) in found.iter_mut().zip(places(group, kid, ids).await?) {
                    *known = known.take().or(other);
                }
            }
        }
        Ok(found)
    }

    /// Whether any key of a person is or was a conversation's visitor.
    pub(crate) async fn is_visitor_under_any_key(
        &self,
        tenant: &Tenant,
        reference: &str,
        id: &ConversationId,
    ) -> ApiResult<bool> {
        for kid in self.resolve(tenant, reference, Reach::Linked)?.all() {
            let own = places(self.context.groups.of(id), kid, &[*id]).await?;
            if own
                .iter()
                .flatten()
                .any(|it| it.row.kind == ParticipantKind::Visitor)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns a reader's place in a conversation of its tenant, or `None` if it may not read it. Pass the
    /// barriers first.
    pub async fn viewer(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        id: &ConversationId,
    ) -> ApiResult<Option<Viewer>> {
        if *reader == Reader::Tenant {
            return Ok(Some(Viewer::TENANT));
        }
        Ok(
            Box::pin(self.viewers(tenant, reader, self.context.groups.of(id), &[*id]))
                .await?
                .pop()
                .flatten(),
        )
    }

    /// Like [`viewer`](Self::viewer), for several conversations of one group.
    pub async fn viewers(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        group: DataGroup<'_>,
        ids: &[ConversationId],
    ) -> ApiResult<Vec<Option<Viewer>>> {
        let (Reader::Participant(reference) | Reader::Visitor(reference)) = reader else {
            return Ok(vec![Some(Viewer::TENANT); ids.len()]);
        };
        let viewer = |own: Participant| {
            (!own.is_removed).then_some(Viewer {
                member: Some(own.number),
                is_visitor: own.row.kind == ParticipantKind::Visitor,
            })
        };
        let own = self.participants(tenant, reference, group, ids).await?;
        let mut viewers = Vec::from_iter(own.into_iter().map(|own| own.and_then(viewer)));
        if viewers.iter().flatten().all(|it| it.is_visitor) {
            return Ok(viewers);
        }
        // Staff read like a visitor if they are one under another of their keys.
        let linked = self.resolve(tenant, reference, Reach::Linked)?.all();
        for kid in linked.iter().filter(|_| linked.len() > 1) {
            for (viewer, other) in viewers.iter_mut().zip(places(group, *kid, ids).await?) {
                if let (Some(viewer), Some(other)) = (viewer, other) {
                    viewer.is_visitor |= other.row.kind == ParticipantKind::Visitor;
                }
            }
        }
        if matches!(reader, Reader::Visitor(_)) {
            for viewer in &mut viewers {
                viewer.take_if(|it| !it.is_visitor);
            }
        }
        Ok(viewers)
    }
}
