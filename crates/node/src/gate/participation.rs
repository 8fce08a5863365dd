//! Decides whether a reader takes part in a conversation, and in which role.

use eunoe_core::data::{self, DeskOf, ParticipantKind, Query as _};
use eunoe_custody::Tenant;
use eunoe_types::{ConversationId, Fault};

use super::PolicyGate;
use crate::api_error::ApiResult;
use crate::identity::caller::Reader;

/// A reader's place in one conversation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Viewer {
    /// The participant's number, if the reader's access ends with their removal.
    pub(crate) member: Option<u32>,
    /// Whether notes, labels, fields and the assignee are hidden. A participant's kind decides, and not their
    /// token's role: an agent can be the visitor of a ticket.
    pub(crate) is_visitor: bool,
}

impl Viewer {
    /// A reader of all of a tenant's conversations.
    pub(crate) const TENANT: Self = Self {
        member: None,
        is_visitor: false,
    };
    /// A person who exports their own data, which may be in conversations of others.
    pub(crate) const SUBJECT: Self = Self {
        member: None,
        is_visitor: true,
    };
}

impl PolicyGate {
    /// Returns a reader's place in a conversation of its tenant, or `None` if it may not read it. Pass the
    /// barriers first.
    pub(crate) fn viewer(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        id: &ConversationId,
    ) -> ApiResult<Option<Viewer>> {
        let (subject, visitors_only) = match reader {
            Reader::Tenant => return Ok(Some(Viewer::TENANT)),
            Reader::Participant(subject) => (subject, false),
            Reader::Visitor(subject) => (subject, true),
        };
        let Some(kid) = self.find_subject(tenant, subject)? else {
            return Ok(None);
        };
        Ok(self.context.groups.of(id).with_view(|view| {
            let Some(number) = data::participant_number(view, id, &kid)? else {
                return Ok(None);
            };
            let row = data::participant(view, id, number)?;
            let is_visitor = row.is_some_and(|row| row.kind == ParticipantKind::Visitor);
            let may_read =
                (is_visitor || !visitors_only) && !DeskOf(*id).run(view)?.removed.contains(&number);
            Ok::<_, Fault>(may_read.then_some(Viewer {
                member: Some(number),
                is_visitor,
            }))
        })??)
    }
}
