//! How an event names its caller and the people whom it is about (ADR 0071).

use eunoe_cluster::env::SystemEntropy;
use eunoe_crypto::{EVENT_SALT_BYTES, Entropy as _, EventKey};
use eunoe_types::Role;
use sha2::{Digest as _, Sha256};

use super::Trail;
use super::event::Credential;
use crate::tls::ClientIdentity;

/// The SHA-256 of a token.
pub(super) type TokenHash = [u8; 32];

pub(super) fn token_hash(token: &str) -> TokenHash {
    Sha256::digest(token).into()
}

/// Returns a new tag of a person, unless the system has no entropy.
pub(super) fn tag(key: &EventKey) -> Option<Vec<u8>> {
    let mut salt = [0; EVENT_SALT_BYTES];
    SystemEntropy.fill(&mut salt).ok()?;
    Some(key.tag(salt))
}

impl Trail {
    pub(super) fn credential(&self, caller: &ClientIdentity, token: Option<TokenHash>) -> Credential {
        let presented = Credential {
            role: Some(caller.role),
            key: caller.key,
            ..Credential::default()
        };
        if caller.role == Role::Subject {
            // A certificate with a visitor's token is the platform's or the console's.
            return presented;
        }
        let user = self.user(caller);
        Credential {
            issuer: caller.issuer.clone(),
            user,
            token: token.filter(|_| caller.by_token && user.is_none()),
            ..presented
        }
        .declaring(caller.country)
    }

    /// Returns the pseudonym of a token's subject, if this node has a key for it.
    fn user(&self, caller: &ClientIdentity) -> Option<[u8; 32]> {
        let issuer = caller.issuer.as_deref()?;
        let subject = caller.subject.as_deref()?;
        match caller.role {
            // These are data subjects. One who is not stored gets none, because no erasure could end it.
            Role::Agent | Role::Subject => {
                let key = self.people.event_key(caller.tenant.name()?, subject).ok()??;
                Some(key.caller())
            }
            // Staff answer for their acts, so they cannot end the link by erasing a person of their own name.
            Role::Platform | Role::Dpo | Role::Auditor | Role::Operator | Role::Recipient => {
                Some(self.shared.keyring.unsealed().ok()?.account(issuer, subject))
            }
        }
    }
}
