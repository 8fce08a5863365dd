//! The sizes of the keyring's caches.

/// Cache sizes of a keyring. Evicted keys are unwrapped again when needed.
#[derive(Clone, Copy, Debug)]
pub struct KeyringLimits {
    /// Record keys.
    pub records: usize,
    /// Content keys.
    pub content_keys: usize,
    /// Conversations' lookup keys.
    pub conversations: usize,
    /// Results of index lookups.
    pub index_rows: usize,
    /// Tenants.
    pub tenants: usize,
}

impl KeyringLimits {
    /// Limits for this many active conversations, each with its own data subject.
    pub fn for_conversations(conversations: usize) -> Self {
        Self {
            // The conversation's, the subject's and a purpose key.
            records: 3 * conversations,
            // For today's messages, the subject's reference, their status and today's ledger entries.
            content_keys: 4 * conversations,
            conversations,
            index_rows: 2 * conversations,
            tenants: 4_096,
        }
    }

    /// The number of keys that full caches hold, if each record has one generation.
    pub fn keys(&self) -> usize {
        // A content key includes a nonce key. A conversation has a lookup key, and keeps its record key after
        // that is evicted.
        self.records + 2 * self.content_keys + 2 * self.conversations
    }
}

impl Default for KeyringLimits {
    fn default() -> Self {
        Self::for_conversations(8_192)
    }
}
