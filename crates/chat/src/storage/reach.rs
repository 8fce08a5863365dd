//! Follows the links between the keys of one person. It reads adoptions, which stay readable under a fence.

use std::collections::VecDeque;

use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, KeyState};
use eunoe_types::{Fault, KeyKind, Kid};

/// Which of a person's keys a call concerns (docs/design/rights.md#who-a-reference-means).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The keys under the reference: of each spelling, and of each reuse. They grant access.
    Named,
    /// Also those of linked visitors. They are exported, erased and revoked together.
    Owned,
    /// Also those of the person whom a visitor is linked to, and of their other visitors. They deny and keep.
    Linked,
}

/// The keys within a reach, the named ones first.
#[derive(Clone, Debug, Default)]
pub struct PersonKeys {
    /// Those that no erasure covers.
    pub in_use: Vec<Kid>,
    /// Those whose erasure has started, and may still be cancelled.
    pub fenced: Vec<Kid>,
}

impl PersonKeys {
    /// Returns the keys in use, and then the fenced ones.
    pub fn all(&self) -> Vec<Kid> {
        [&self.in_use[..], &self.fenced].concat()
    }
}

impl Reach {
    /// Returns the keys that these reach in this node's state, without any that is erased or is not a person's.
    pub fn of(self, groups: &Groups, named: &[Kid]) -> Result<PersonKeys, Fault> {
        groups.control().with_view(|view| {
            let mut keys = PersonKeys::default();
            let mut next = VecDeque::from(named.to_vec());
            while let Some(kid) = next.pop_front() {
                let is_person = control::key_state(view, &kid)?.is_some_and(|key| {
                    key.kind == KeyKind::Subject.tag() && !matches!(key.state, KeyState::Erased { .. })
                });
                if !is_person || keys.in_use.contains(&kid) || keys.fenced.contains(&kid) {
                    continue;
                }
                match control::is_in_use(view, kid)? {
                    true => keys.in_use.push(kid),
                    false => keys.fenced.push(kid),
                }
                if self != Self::Named {
                    next.extend(control::dependents(view, &kid)?);
                }
                if self == Self::Linked {
                    next.extend(control::adopters(view, &kid)?);
                }
            }
            Ok(keys)
        })?
    }
}

/// Returns the key that owns all keys that are linked to this one: that of a visitor's person.
pub fn owner(groups: &Groups, mut kid: Kid) -> Result<Kid, Fault> {
    groups.control().with_view(|view| {
        // Two spellings may have adopted each other.
        let mut seen = vec![kid];
        while let Some(adopter) = control::adopters(view, &kid)?
            .into_iter()
            .find(|it| !seen.contains(it))
        {
            seen.push(adopter);
            kid = adopter;
        }
        Ok(kid)
    })?
}
