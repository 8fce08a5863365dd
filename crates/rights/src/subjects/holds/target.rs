//! What a new legal hold names.

use std::collections::BTreeMap;

use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::storage::reach::{self, Reach, Standing};
use eunoe_chat::wire::{bounded, id16};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::ErasureRow;
use eunoe_proto::chat::conversation_name::Name;
use eunoe_proto::rights::place_hold_request::Target;
use eunoe_types::{ConversationId, ErasureId, KeyKind, Kid, TenantId, limits};

use crate::stored::fence_of;
use crate::subjects::RightsService;

/// A person's reference, or a conversation.
pub(super) enum HoldTarget {
    Person(String),
    Conversation(ConversationName),
}

impl HoldTarget {
    pub(super) fn parse(target: Option<Target>) -> ApiResult<Self> {
        let name = match target {
            Some(Target::Subject(reference)) => return Ok(Self::Person(reference)),
            Some(Target::Conversation(name)) => name.name,
            None => None,
        };
        Ok(Self::Conversation(match name {
            Some(Name::Id(id)) => ConversationName::Id(ConversationId(id16("conversation.id", &id)?)),
            Some(Name::ExternalRef(reference)) => {
                bounded(
                    "conversation.external_ref",
                    &reference,
                    1,
                    limits::REFERENCE_BYTES_MAX,
                )?;
                ConversationName::ExternalRef(reference)
            }
            None => {
                return Err(ApiError::invalid(
                    "target",
                    "must name a person or a conversation",
                ));
            }
        }))
    }

    /// Returns the erasures that have fenced it or a key above it, unless it is in use.
    pub(super) async fn erasures(
        &self,
        rights: &RightsService,
        tenant_id: &TenantId,
    ) -> ApiResult<BTreeMap<ErasureId, ErasureRow>> {
        let groups = &rights.context.groups;
        let tenant = rights.context.known_tenant(tenant_id).await?.key().kid();
        let mut erasures = BTreeMap::new();
        for waiting in self.waiting_keys(rights, tenant_id).await? {
            let mut covering = Vec::new();
            let mut next = Some(waiting);
            while let Some(kid) = next {
                covering.extend([kid, reach::owner(groups, kid)?]);
                next = groups.key_state(&kid)?.and_then(|key| key.parent);
            }
            // An id may be that of another tenant's conversation.
            for kid in covering.iter().filter(|_| covering.contains(&tenant)) {
                erasures.extend(fence_of(&rights.context, *kid)?);
            }
        }
        Ok(erasures)
    }

    /// Returns its keys whose erasure can be cancelled, unless it has one in use.
    async fn waiting_keys(&self, rights: &RightsService, tenant_id: &TenantId) -> ApiResult<Vec<Kid>> {
        let groups = &rights.context.groups;
        match self {
            Self::Person(reference) => {
                let subject = rights.gate.named_subject(tenant_id, "subject", reference).await?;
                Ok(match subject.current_key() {
                    Some(_) => Vec::new(),
                    None => rights.gate.keys(&subject, Reach::Named)?.all(),
                })
            }
            Self::Conversation(name) => {
                let tenant = rights.context.known_tenant(tenant_id).await?;
                let kid = rights.conversations.resolve(&tenant, name).await?.kid();
                let is_conversation = groups
                    .key_state(&kid)?
                    .is_some_and(|key| key.kind == KeyKind::Conv.tag());
                let is_waiting = is_conversation && Standing::of(groups, kid)? == Standing::Waiting;
                Ok(Vec::from_iter(is_waiting.then_some(kid)))
            }
        }
    }
}
