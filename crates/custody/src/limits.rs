//! The sizes of the keyring's caches.

/// How much a keyring keeps at hand. What does not fit is opened again when needed.
#[derive(Clone, Copy, Debug)]
pub struct KeyringLimits {
    /// Record keys.
    pub records: usize,
    /// Content keys.
    pub content_keys: usize,
    /// Conversations' lookup keys.
    pub conversations: usize,
    /// Answers of the index.
    pub index_rows: usize,
    /// Tenants.
    pub tenants: usize,
}

impl KeyringLimits {
    /// Room for so many conversations in use, each with a person of its own.
    pub fn for_conversations(conversations: usize) -> Self {
        Self {
            // The conversation's and the person's.
            records: 2 * conversations,
            // Those of today's messages and of the person's reference.
            content_keys: 2 * conversations,
            conversations,
            index_rows: 2 * conversations,
            tenants: 4_096,
        }
    }
}

impl Default for KeyringLimits {
    fn default() -> Self {
        Self::for_conversations(8_192)
    }
}
