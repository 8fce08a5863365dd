//! The agent whom a visitor's token names for the conversations that it starts.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, KeyState};
use eunoe_types::{KeyKind, RequesterMac, TimeMs};

use super::OwnWriter;
use crate::messaging::ChatService;

/// Maximum erasures that are compared with the time of a token.
const ERASURES_MAX: usize = 256;

impl ChatService {
    /// Returns the agent whom a token names, unless they may have been erased since the earliest time at which it can
    /// have been issued. Nothing distinguishes a destroyed reference from a new one, so that of any person counts.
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
        let mut fences = Vec::new();
        for kid in self.gate.erasure_targets(&tenant, &mut agent.to_owned())? {
            if let Some(KeyState::Fenced { erasure, .. }) =
                self.context.groups.key_state(&kid)?.map(|it| it.state)
            {
                fences.push(erasure);
            }
        }
        let mut later = self
            .context
            .groups
            .control()
            .with_view(|view| control::erasures_of(view, &tenant.key().kid(), None, ERASURES_MAX))??;
        later.retain(|(_, row)| issued <= Some(row.fenced.0));
        let may_be_erased = later.len() == ERASURES_MAX
            || later.iter().any(|(id, row)| {
                row.kind == KeyKind::Subject.tag()
                    && (row.left < row.keys || fences.contains(id))
                    && row.requester != RequesterMac::default()
                    && row.state.cancelled().is_none()
            });
        Ok((!may_be_erased).then(|| agent.to_owned()))
    }
}
