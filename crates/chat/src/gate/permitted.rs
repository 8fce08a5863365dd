//! The result of the policy check. Decrypting content requires one, and only the gate can build one for a
//! caller, so a call that skips the check does not compile.

use std::ops::Deref;

/// Stored content that may be decrypted, apart from what is marked as withheld in it. The constructors here are
/// the only uses of content that the policy check does not decide.
pub struct Permitted<T>(pub(super) T);

impl<T> Permitted<T> {
    /// For a person's own export, which no restriction or objection prevents (GDPR Art. 15 and 20). The export
    /// removes what belongs to others.
    pub fn for_subject_export(stored: T) -> Self {
        Self(stored)
    }

    /// For finding the person who makes a request, which no restriction or objection may prevent (GDPR Art. 12(2)).
    /// The response must not contain any content.
    pub fn for_lookup(stored: T) -> Self {
        Self(stored)
    }

    /// For the search index, which serves lookups too and only names candidates. Whatever is returned passes the policy
    /// check.
    pub fn for_search_index(stored: T) -> Self {
        Self(stored)
    }

    /// For a write that rewrites stored content, or compares its request with it. The response must not contain
    /// anything that the request did not.
    pub fn for_write(stored: T) -> Self {
        Self(stored)
    }

    /// For a tenant's move, which a DPO has started. What is withheld must move too, and is withheld in the target.
    pub fn for_move(stored: T) -> Self {
        Self(stored)
    }

    /// For naming a person in the access ledger or in a breach's list, which account for earlier processing.
    pub(crate) fn for_accountability(stored: T) -> Self {
        Self(stored)
    }
}

impl<T> Deref for Permitted<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
