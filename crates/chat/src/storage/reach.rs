//! Follows the links between the keys of one person. It reads adoptions, which stay readable under a fence.

use std::collections::VecDeque;

use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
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

/// What an erasure has done to the key of a person, a conversation or a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// No erasure covers it.
    InUse,
    /// Its erasure has started, and may still be cancelled. Nothing can be read or written under it, but whatever keeps
    /// its data still counts.
    Waiting,
    /// It is erased, or this node does not know it.
    Gone,
}

impl Standing {
    /// Returns the standing of a key in this node's state.
    pub fn of(groups: &Groups, kid: Kid) -> Result<Self, Fault> {
        groups.control().with_view(|view| Self::in_view(view, kid))?
    }

    fn in_view(view: &dyn StateView, kid: Kid) -> Result<Self, Fault> {
        Ok(match control::key_state(view, &kid)?.map(|key| key.state) {
            None | Some(KeyState::Erased { .. }) => Self::Gone,
            Some(KeyState::Active) if control::is_in_use(view, kid)? => Self::InUse,
            Some(KeyState::Active | KeyState::Fenced { .. }) => Self::Waiting,
        })
    }
}

/// Why a caller may leave out the keys whose erasure is waiting (docs/design/rights.md#a-cancelled-erasure). If none of
/// these holds, a cancellation would show the difference, and the caller needs [`PersonKeys::all`].
#[derive(Clone, Copy, Debug)]
pub enum Waiting {
    /// The call only reads or grants access, and nothing under a fence may be served.
    NotServed,
    /// The call writes, which is impossible under a fence. The reconciliation after a cancellation catches up.
    Reconciled,
    /// The call concerns an erasure, and the waiting keys already have theirs.
    BeingErased,
    /// The caller also takes [`PersonKeys::waiting`].
    HandledApart,
}

/// The keys within a reach, the named ones first.
#[derive(Clone, Debug, Default)]
pub struct PersonKeys {
    in_use: Vec<Kid>,
    waiting: Vec<Kid>,
}

impl PersonKeys {
    /// Returns the keys in use, and then the waiting ones.
    pub fn all(&self) -> Vec<Kid> {
        [&self.in_use[..], &self.waiting].concat()
    }

    /// Returns the keys that no erasure covers.
    pub fn without_waiting(&self, _because: Waiting) -> Vec<Kid> {
        self.in_use.clone()
    }

    /// Returns the keys whose erasure has started, and may still be cancelled.
    pub fn waiting(&self) -> &[Kid] {
        &self.waiting
    }

    /// Returns the key for new data.
    pub(crate) fn current(&self) -> Option<Kid> {
        self.in_use.first().copied()
    }

    /// Adds a key in use.
    pub(crate) fn add(&mut self, kid: Kid) {
        self.in_use.push(kid);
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
                if !is_person || keys.in_use.contains(&kid) || keys.waiting.contains(&kid) {
                    continue;
                }
                match control::is_in_use(view, kid)? {
                    true => keys.in_use.push(kid),
                    false => keys.waiting.push(kid),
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
