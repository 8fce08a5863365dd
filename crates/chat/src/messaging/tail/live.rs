//! A message that this node has just applied. Its subscribers share it, and one decryption.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::MessageRow;
use eunoe_raft::Moment;
use eunoe_types::{ConversationId, Seq};
use tokio::time::Instant;

use crate::cipher::Cipher;
use crate::cipher::decrypt::MessageView;
use crate::gate::permitted::Permitted;
use crate::storage::encrypted::EncryptedPage;

/// It lasts until the last subscriber has taken it.
pub(super) struct LiveMessage {
    /// The stored sequence number.
    pub(super) seq: Seq,
    pub(super) row: MessageRow,
    /// A moment after it was submitted.
    pub(super) logged: Moment,
    pub(super) applied: Instant,
    /// The decrypted message, and the epoch of its keys.
    decrypted: Mutex<Option<(MessageView, u64)>>,
}

impl LiveMessage {
    pub(super) fn new(seq: Seq, row: MessageRow, logged: Moment, applied: Instant) -> Self {
        Self {
            seq,
            row,
            logged,
            applied,
            decrypted: Mutex::default(),
        }
    }

    /// Decrypts this message's page for one subscriber, whose checks it has passed. It reuses another subscriber's
    /// result only if both get all of the message, and none of its keys was fenced or erased in between.
    pub(super) fn decrypt(
        &self,
        cipher: &Cipher,
        id: &ConversationId,
        page: &Permitted<EncryptedPage>,
    ) -> ApiResult<Vec<MessageView>> {
        let keys = cipher.context.keys.unsealed()?;
        let mut kids = page
            .key_sets
            .values()
            .flat_map(|set| set.refs.as_slice())
            .map(|key| &key.kid)
            .chain(page.participants.values().map(|row| &row.kid));
        let is_whole =
            page.withheld.is_empty() && page.concealed.is_empty() && !kids.any(|kid| keys.is_fenced(kid));
        let ([(seq, _)], true) = (&page.messages[..], is_whole) else {
            return cipher.decrypt_page(id, page);
        };
        let mut decrypted = self.decrypted.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((message, _)) = decrypted.as_ref().filter(|(_, epoch)| *epoch == keys.epoch()) {
            // Visitors number the messages without the notes.
            let seq = *seq;
            return Ok(vec![MessageView {
                seq,
                ..message.clone()
            }]);
        }
        let messages = cipher.decrypt_page(id, page)?;
        *decrypted = messages.first().map(|message| (message.clone(), keys.epoch()));
        Ok(messages)
    }
}

impl PartialEq for LiveMessage {
    fn eq(&self, other: &Self) -> bool {
        (self.seq, &self.row) == (other.seq, &other.row)
    }
}

impl Eq for LiveMessage {}

impl fmt::Debug for LiveMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LiveMessage({})", self.seq.0)
    }
}
