//! Keeps newer fields away from a cluster that is not fully upgraded. A node of an earlier release ignores them. It
//! would show a note to the visitor, store a reply as a root, and apply an edit that is out of date.

use std::sync::atomic::Ordering;

use eunoe_proto::chat::MessageInput;
use eunoe_types::Outcome;

use crate::{Client, ClientError};

/// The first cluster version that stores private notes and the times of messages.
pub(crate) const NOTES_VERSION: u32 = 7;
/// The first cluster version that stores replies and annotations.
const PARENTS_VERSION: u32 = 17;
/// The first cluster version in which every node checks an edit's expected number.
const EXPECTED_EDITS_VERSION: u32 = 18;

impl Client {
    /// Confirms that the cluster stores private notes and the times of messages. The append calls do this by
    /// themselves before the first private note.
    ///
    /// # Errors
    ///
    /// `UPGRADE_UNDER_WAY` if it does not.
    pub async fn require_notes(&self) -> Result<(), ClientError> {
        if self.known_version().load(Ordering::Relaxed) >= NOTES_VERSION {
            return Ok(());
        }
        let status = Box::pin(self.cluster().status()).await;
        if status
            .map_err(|error| error.with_outcome(Outcome::NoEffect))?
            .cluster_version
            < NOTES_VERSION
        {
            return Err(ClientError::upgrade_under_way(
                "the cluster cannot store times or private notes until it is fully upgraded",
            ));
        }
        self.known_version().fetch_max(NOTES_VERSION, Ordering::Relaxed);
        Ok(())
    }

    /// Confirms that the cluster stores replies and annotations.
    pub(crate) async fn require_parents(&self) -> Result<(), ClientError> {
        let lack = "the cluster has no replies or annotations until it is fully upgraded";
        self.require_version(PARENTS_VERSION, lack).await
    }

    pub(crate) async fn require_expected_edits(&self) -> Result<(), ClientError> {
        let lack = "the cluster cannot check expected_edits until it is fully upgraded";
        self.require_version(EXPECTED_EDITS_VERSION, lack).await
    }

    /// Fails with the message `lack` below a cluster version. Every role may ask.
    async fn require_version(&self, needed: u32, lack: &'static str) -> Result<(), ClientError> {
        if self.known_version().load(Ordering::Relaxed) >= needed {
            return Ok(());
        }
        let version = match Box::pin(self.cluster().describe_caller()).await {
            Ok(caller) => caller.cluster_version,
            Err(error) if error.is_unimplemented() => 0,
            Err(error) => return Err(error.with_outcome(Outcome::NoEffect)),
        };
        self.known_version().fetch_max(version, Ordering::Relaxed);
        (version >= needed)
            .then_some(())
            .ok_or_else(|| ClientError::upgrade_under_way(lack))
    }

    pub(crate) async fn check_version(&self, messages: &[MessageInput]) -> Result<(), ClientError> {
        if messages
            .iter()
            .any(|message| !message.parent_message_id.is_empty())
        {
            self.require_parents().await?;
        }
        match messages.iter().any(|message| message.private) {
            true => self.require_notes().await,
            false => Ok(()),
        }
    }
}
