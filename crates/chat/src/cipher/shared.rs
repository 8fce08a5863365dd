//! Lets the readers of one message share its decryption.

use std::sync::{Mutex, PoisonError};

use eunoe_cluster::api_error::ApiResult;
use eunoe_types::ConversationId;

use super::Cipher;
use super::decrypt::MessageView;
use crate::gate::permitted::Permitted;
use crate::storage::encrypted::EncryptedPage;

/// The decrypted message, and the epoch of its keys. It has plaintext, so keep it only while the message is delivered.
#[derive(Default)]
pub struct SharedDecryption(Mutex<Option<(MessageView, u64)>>);

impl SharedDecryption {
    /// Decrypts the message's page for one reader, whose checks it has passed. It reuses another reader's
    /// result only if both get all of the message, and none of its keys was fenced or erased in between.
    pub fn decrypt(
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
        let seq = match &page.messages[..] {
            [(seq, _)] if is_whole => *seq,
            _ => return cipher.decrypt_page(id, page),
        };
        let mut decrypted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((message, _)) = decrypted.as_ref().filter(|(_, epoch)| *epoch == keys.epoch()) {
            // Visitors number the messages without the notes.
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
