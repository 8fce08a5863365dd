//! The agent whom a visitor's token names for the conversations that it starts.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::data::{ParticipantByKey, ParticipantKind};
use eunoe_keyring::Tenant;
use eunoe_types::{KeyKind, RequesterMac, TimeMs};

use super::OwnWriter;
use crate::messaging::ChatService;
use crate::storage::reach::Reach;
use crate::storage::scan::Conversations;

/// Maximum erasures that are compared with the time of a token.
const ERASURES_MAX: usize = 256;
/// Maximum conversations of a key from which its person's role is judged.
const CONVERSATIONS_MAX: usize = 16;

/// The claim `eunoe_agent`.
#[derive(Clone, PartialEq, Eq)]
pub struct NamedAgent {
    /// The tenant's reference for the agent.
    pub reference: String,
    /// Whether a prefix of the token's issuer covers it.
    pub is_granted: bool,
}

impl ChatService {
    /// Returns the agent whom a token names, unless they may have been erased since it was issued. Nothing
    /// distinguishes an erased reference from a new one, so the erasure of any person counts. A claim that no grant
    /// covers cannot make a customer the agent of a stranger either.
    pub async fn agent_of_token(
        &self,
        writer: &OwnWriter,
        agent: Option<&NamedAgent>,
        issued: Option<TimeMs>,
    ) -> ApiResult<Option<String>> {
        let Some(named) = agent else { return Ok(None) };
        let agent = &named.reference;
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(&writer.tenant).await?;
        if self.gate.current_key(&tenant, agent)?.is_some() {
            let is_accepted = named.is_granted || !self.is_only_a_visitor(&tenant, agent).await?;
            return Ok(is_accepted.then(|| agent.to_owned()));
        }
        let mut later = self
            .context
            .groups
            .control()
            .with_view(|view| control::erasures_of(view, &tenant.key().kid(), None, ERASURES_MAX))??;
        later.retain(|(_, row)| issued <= Some(row.requested));
        let may_be_erased = later.len() == ERASURES_MAX
            || later.iter().any(|(_, row)| {
                row.kind == KeyKind::Subject.tag()
                    && row.requester != RequesterMac::default()
                    && row.state.cancelled().is_none()
            });
        Ok((!may_be_erased).then(|| agent.to_owned()))
    }

    /// Whether a stored person serves none of their first conversations, and is the visitor of one or has made a decision
    /// such as a consent.
    async fn is_only_a_visitor(&self, tenant: &Tenant, reference: &str) -> ApiResult<bool> {
        self.context.barrier_of_all().await?;
        let groups = &self.context.groups;
        let rules = self.gate.rules(tenant.key().kid())?;
        let mut is_visitor = false;
        for kid in self.gate.resolve(tenant, reference, Reach::Linked)?.all() {
            is_visitor |= self.gate.status(&rules, kid)?.is_some();
            let mut conversations = Conversations::of(groups, kid);
            for _ in 0..CONVERSATIONS_MAX {
                let Some((id, _)) = conversations.next().await? else {
                    break;
                };
                match groups.of(&id).ask(ParticipantByKey(id, kid)).await? {
                    Some((_, row)) if row.kind != ParticipantKind::Visitor => return Ok(false),
                    // Without a place, they are a person whom a message is about.
                    Some(_) | None => is_visitor = true,
                }
            }
        }
        Ok(is_visitor)
    }
}
