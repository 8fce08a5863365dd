//! The rule. It is pure.

use eunoe_cluster::api_error::ApiError;
use eunoe_types::Kid;

use crate::storage::held::legal_hold;

/// Whose decision removes a value. A legal hold keeps it against all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// The controller's: retention, a completion, a redaction or an overwrite. Any owner's restriction keeps the value
    /// (GDPR Art. 18(1)(c) and (2)).
    ByController,
    /// This person's withdrawal or upheld objection. Only another owner's restriction keeps the value.
    ByPerson(Kid),
    /// A request for erasure (Art. 17). No restriction keeps the value.
    Erasure,
    /// A rectification (Art. 16), or a change for a purpose that continues under a restriction.
    Exempt,
}

impl Removal {
    /// Whether any restriction can prevent it.
    pub(super) fn heeds_restrictions(self) -> bool {
        match self {
            Self::ByController | Self::ByPerson(_) => true,
            Self::Erasure | Self::Exempt => false,
        }
    }
}

/// An owner who is restricted.
pub(super) struct Restricted {
    pub(super) owner: Kid,
    /// All their keys, with the linked ones.
    pub(super) keys: Vec<Kid>,
}

/// What protects a value.
pub(super) struct Protection {
    pub(super) is_held: bool,
    pub(super) restricted: Vec<Restricted>,
}

/// What keeps a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeper {
    /// A legal hold.
    Hold,
    /// The restriction of this owner.
    Restriction(Kid),
}

impl Keeper {
    /// Returns the error for a call that would remove the value. `if_held` names what a hold keeps.
    pub fn refusal(self, if_held: &'static str) -> ApiError {
        match self {
            Self::Hold => legal_hold(if_held),
            Self::Restriction(_) => ApiError::precondition(
                "RESTRICTED",
                "a person's restriction keeps this data until it is lifted",
            ),
        }
    }
}

/// The proof that nothing keeps a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unkept(());

impl Unkept {
    /// For a change that loses nothing: the value is empty or is copied, or it was removed before a restore brought it
    /// back.
    pub const NOTHING_LEFT: Self = Self(());
}

/// Whether a value may be removed.
pub type Verdict = Result<Unkept, Keeper>;

/// Decides on one value.
pub(super) fn may_remove(value: &Protection, removal: Removal) -> Verdict {
    if value.is_held {
        return Err(Keeper::Hold);
    }
    let keeps = |restricted: &&Restricted| match removal {
        Removal::ByController => true,
        Removal::ByPerson(person) => !restricted.keys.contains(&person),
        Removal::Erasure | Removal::Exempt => false,
    };
    match value.restricted.iter().find(keeps) {
        Some(restricted) => Err(Keeper::Restriction(restricted.owner)),
        None => Ok(Unkept(())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANNA: Kid = Kid([1; 16]);
    const ANNAS_VISITOR: Kid = Kid([2; 16]);
    const BERT: Kid = Kid([3; 16]);

    #[test]
    fn a_restriction_keeps_against_the_controller_and_other_people_and_a_hold_against_all() {
        let restricted = Protection {
            is_held: false,
            restricted: vec![Restricted {
                owner: ANNA,
                keys: vec![ANNA, ANNAS_VISITOR],
            }],
        };
        let of_nobody = |is_held| Protection {
            is_held,
            restricted: Vec::new(),
        };
        for (removal, keeper) in [
            (Removal::ByController, Some(Keeper::Restriction(ANNA))),
            (Removal::ByPerson(BERT), Some(Keeper::Restriction(ANNA))),
            (Removal::ByPerson(ANNA), None),
            (Removal::ByPerson(ANNAS_VISITOR), None),
            (Removal::Erasure, None),
            (Removal::Exempt, None),
        ] {
            assert_eq!(may_remove(&restricted, removal).err(), keeper, "{removal:?}");
            assert!(keeper.is_none() || removal.heeds_restrictions(), "{removal:?}");
            assert_eq!(may_remove(&of_nobody(true), removal), Err(Keeper::Hold));
            assert_eq!(may_remove(&of_nobody(false), removal), Ok(Unkept(())));
        }
    }
}
