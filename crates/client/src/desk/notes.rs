//! Keeps private notes away from a cluster that is not fully upgraded. A node of an earlier release ignores
//! the field `private`, and would show a note to the visitor.

use std::sync::atomic::Ordering;

use eunoe_proto::chat::MessageInput;
use eunoe_types::Outcome;

use crate::{Client, ClientError};

/// The first cluster version that stores private notes and the times of messages.
const NOTES_VERSION: u32 = 7;

impl Client {
    /// Confirms that the cluster stores private notes and the times of messages. The append calls do this by
    /// themselves before the first private note.
    ///
    /// # Errors
    ///
    /// `UPGRADE_UNDER_WAY` if it does not.
    pub async fn require_notes(&self) -> Result<(), ClientError> {
        // The cluster version never decreases.
        if self.stores_notes().load(Ordering::Relaxed) {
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
        self.stores_notes().store(true, Ordering::Relaxed);
        Ok(())
    }

    pub(crate) async fn check_notes(&self, messages: &[MessageInput]) -> Result<(), ClientError> {
        match messages.iter().any(|message| message.private) {
            true => self.require_notes().await,
            false => Ok(()),
        }
    }
}
