//! The agent whom a visitor's token names for the conversations that it starts.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_types::{KeyKind, RequesterMac, TimeMs};

use super::OwnWriter;
use crate::messaging::ChatService;

/// Maximum erasures that are compared with the time of a token.
const ERASURES_MAX: usize = 256;

impl ChatService {
    /// Returns the agent whom a token names, unless they may have been erased since it was issued. Nothing
    /// distinguishes an erased reference from a new one, so the erasure of any person counts.
    pub async fn agent_of_token(
        &self,
        writer: &OwnWriter,
        agent: Option<&str>,
        issued: Option<TimeMs>,
    ) -> ApiResult<Option<String>> {
        let Some(agent) = agent else { return Ok(None) };
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(&writer.tenant).await?;
        if self.gate.current_key(&tenant, agent)?.is_some() {
            return Ok(Some(agent.to_owned()));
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
}
