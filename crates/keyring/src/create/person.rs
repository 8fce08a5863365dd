//! Prepares the keys of a new person together: their own, that of their conversation, and those of their purposes.

use eunoe_core::StateView;
use eunoe_crypto::{Entropy, IndexKind};
use eunoe_types::TimeMs;

use super::{KeySpec, PreparedKey, Vacancy, purpose_name};
use crate::{KeyringError, Tenant, Unsealed};

/// The names of a new person's keys.
#[derive(Clone, Copy)]
pub struct NewPerson<'a> {
    /// The person's reference.
    pub subject: &'a str,
    /// The name of their conversation.
    pub conversation: &'a [u8],
    /// A name for each purpose key.
    pub grants: &'a [Vec<u8>],
    /// The result of [`Unsealed::unused_names`] for the first two, which saves searching them again.
    pub unused: Option<UnusedNames>,
}

/// Shows that neither a person's name nor a conversation's had any key, not even a fenced one. Within that epoch, whoever
/// takes such a name takes its first slot, so `apply` notices it.
#[derive(Clone, Copy)]
pub struct UnusedNames {
    epoch: u64,
}

impl Unsealed {
    /// Searches the names of a person and of a conversation. Returns `None` if one has a key.
    pub fn unused_names(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: &str,
        conversation: &[u8],
    ) -> Result<Option<UnusedNames>, KeyringError> {
        self.check_epoch(view)?;
        let of_subject = tenant.name_slots(IndexKind::Subject, subject.as_bytes());
        for slot in of_subject.chain(tenant.name_slots(IndexKind::ConvRef, conversation)) {
            if self.kid_in_slot(view, slot)?.is_some() {
                return Ok(None);
            }
        }
        Ok(Some(UnusedNames { epoch: self.epoch() }))
    }

    /// Prepares the keys of the person, the conversation and the purposes, in this order. Returns `None` if one of the
    /// names has a key in use.
    pub fn new_person(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        names: NewPerson<'_>,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Option<Vec<PreparedKey>>, KeyringError> {
        self.check_epoch(view)?;
        let reinstatements = self.reinstatements();
        let are_unused = names.unused.is_some_and(|unused| unused.epoch == self.epoch());
        let mut prepare = |index: IndexKind, spec: KeySpec<'_>, is_unused: bool| {
            let mut slots = tenant.name_slots(index, spec.reference);
            if !is_unused {
                return Ok(self.prepare(view, Some(slots), spec, now, entropy)?.ok());
            }
            let slot = slots.next();
            self.generate(view, Vacancy { slot, reinstatements }, spec, now, entropy)
                .map(Some)
        };
        let spec = KeySpec::subject(tenant, names.subject);
        let Some(person) = prepare(IndexKind::Subject, spec, are_unused)? else {
            return Ok(None);
        };
        let kid = person.kid;
        let spec = KeySpec::conversation(tenant, Some(kid), names.conversation);
        let mut keys = vec![Some(person), prepare(IndexKind::ConvRef, spec, are_unused)?];
        for grant in names.grants {
            // The name contains the person's kid, which has just been drawn.
            let name = purpose_name(kid, grant);
            let spec = KeySpec::purpose(tenant, kid, &name);
            keys.push(prepare(IndexKind::Subject, spec, true)?);
        }
        Ok(keys.into_iter().collect())
    }
}
