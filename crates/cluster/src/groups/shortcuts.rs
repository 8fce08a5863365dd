//! Ways to save a round trip between nodes (docs/design/round-trips.md).

use std::time::Duration;

use bytes::Bytes;
use eunoe_core::{StateView, data};
use eunoe_types::{ConversationId, Fault, NodeId};

use super::Groups;
use crate::peer::outcome::{OrderedCommands, OrderedReplies};

/// The longest wait for a shortcut. The caller then takes the long way.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The replies to [`Groups::submit_pair_then`].
pub struct Chained {
    /// The reply to the second operation. Neither was rejected.
    pub data: data::Reply,
    /// The reply to the control command. Without one, the command may or may not take effect.
    pub control: Option<Bytes>,
}

impl Groups {
    /// Waits until this node has applied a control command that it has proposed, which `is_visible` recognises. That
    /// replaces a barrier, because the entry follows all that were committed before its proposal. Returns false on a
    /// timeout or a fault, which the next read reports.
    pub async fn wait_for_own_command(
        &self,
        is_visible: impl Fn(&dyn StateView) -> Result<bool, Fault>,
    ) -> bool {
        let control = self.control();
        let mut applied = control.watch_applied();
        let waiting = async {
            loop {
                applied.mark_unchanged();
                match control.with_view(&is_visible) {
                    Ok(Ok(true)) => return control.wait_announced(WAIT_MAX).await.is_ok(),
                    Ok(Ok(false)) => {}
                    Ok(Err(_)) | Err(_) => return false,
                }
                if applied.changed().await.is_err() {
                    return false;
                }
            }
        };
        tokio::time::timeout(WAIT_MAX, waiting).await.unwrap_or(false)
    }

    /// Returns the other node that leads both a conversation's group and the control group, if there is one.
    pub fn common_remote_leader(&self, conversation: &ConversationId) -> Option<NodeId> {
        let leader = self.control().remote_leader();
        leader.filter(|_| self.of(conversation).other_leader() == leader)
    }

    /// Has their common leader commit two operations, as for [`Self::submit_pair`], and then a control command. Returns
    /// `None` unless both operations are known to be accepted. All three must be idempotent, because the caller then
    /// repeats them one by one.
    pub async fn submit_pair_then(
        &self,
        conversation: &ConversationId,
        operations: [&[u8]; 2],
        control: Bytes,
    ) -> Option<Chained> {
        let leader = self.common_remote_leader(conversation)?;
        let commands = OrderedCommands {
            group: self.of(conversation).id(),
            data: data::encode_command(operations.into_iter()).into(),
            control,
        };
        let peers = &self.clients.parts.peers;
        let OrderedReplies { data, control } = peers.propose_in_order(leader, commands, WAIT_MAX).await?;
        let data = data::decode_replies(&data).ok()?.pop()?;
        Some(Chained { data, control })
    }
}
