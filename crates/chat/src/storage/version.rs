//! A conversation's version, which makes a delayed change fail if a reopening or a legal hold has overtaken it.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::{COMMAND_TIMEOUT, Groups, SubmitError};
use eunoe_core::data::{self, DeskOf, Operation};
use eunoe_types::ConversationId;
use tokio::time::Instant;

/// A version as this node read it.
#[derive(Clone, Copy)]
pub struct Version(pub(super) u64);

impl Version {
    /// Reads a version without a barrier.
    pub async fn read(groups: &Groups, id: &ConversationId) -> ApiResult<Self> {
        Ok(Self(groups.of(id).ask(DeskOf(*id)).await?.version))
    }

    /// Encodes a change, which fails with a conflict if the conversation has another version by then.
    pub fn encode(self, change: Operation<'_>) -> Vec<u8> {
        data::encode_operation(&Operation::AtVersion(self.0, Box::new(change)))
    }
}

/// Raises the versions of conversations. When this returns, no change that was checked before can take effect.
pub async fn raise(groups: &Groups, ids: &[ConversationId]) -> ApiResult<()> {
    let raise = async |id: &ConversationId| {
        let operation = data::encode_operation(&Operation::RaiseVersion(*id));
        let submitted = groups
            .submit(id, operation, Instant::now() + COMMAND_TIMEOUT)
            .await?;
        submitted.await.unwrap_or(Err(SubmitError::Unknown))
    };
    futures::future::try_join_all(ids.iter().map(raise)).await?;
    Ok(())
}
