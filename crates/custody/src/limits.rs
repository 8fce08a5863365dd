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
            // One for the conversation and one for the subject.
            records: 2 * conversations,
            // One for today's messages and one for the subject's reference.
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
