//! Lists a tenant's keys in use. Each child of the tenant is followed by its own children.

use std::collections::VecDeque;

use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, KeyState, KeyStateRow};
use eunoe_types::{Fault, KeyKind, Kid};

/// A key's place in that order. It comes from a page token, and selects only among the tenant's keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    /// A child of the tenant.
    pub(super) top: Kid,
    /// One of its children, or `None` for itself.
    pub(super) below: Option<Kid>,
}

/// A key in use.
pub(super) struct Entry {
    pub(super) position: Position,
    pub(super) row: KeyStateRow,
}

impl Entry {
    pub(super) fn kid(&self) -> Kid {
        self.position.below.unwrap_or(self.position.top)
    }

    /// The person whose child it is.
    pub(super) fn person(&self) -> Option<Kid> {
        self.position.below.map(|_| self.position.top)
    }

    pub(super) fn is(&self, kind: KeyKind) -> bool {
        self.row.kind == kind.tag()
    }
}

/// The keys whose parent is one key.
struct Children {
    parent: Kid,
    after: Option<Kid>,
    unread: VecDeque<Kid>,
}

impl Children {
    fn from(parent: Kid, first: Option<Kid>) -> Self {
        let before = first.and_then(|kid| u128::from_be_bytes(kid.0).checked_sub(1));
        Self {
            parent,
            after: before.map(|number| Kid(number.to_be_bytes())),
            unread: VecDeque::new(),
        }
    }

    fn next(&mut self, groups: &Groups) -> Result<Option<Kid>, Fault> {
        while self.unread.is_empty() {
            let control = groups.control();
            let page =
                control.with_view(|view| control::children(view, &self.parent, self.after.as_ref()))??;
            let Some((last, _)) = page.last() else {
                return Ok(None);
            };
            self.after = Some(*last);
            let own = page.into_iter().filter(|(_, is_adopted)| !is_adopted);
            self.unread.extend(own.map(|(kid, _)| kid));
        }
        Ok(self.unread.pop_front())
    }
}

/// A listing in progress.
pub(super) struct KeyWalk<'a> {
    groups: &'a Groups,
    /// Keys that were created from this size of the transparency log on are left out.
    log_size: u64,
    start: Option<Position>,
    tops: Children,
    below: Option<Children>,
}

impl<'a> KeyWalk<'a> {
    /// Starts at a position, or at the next key if that one is gone.
    pub(super) fn from(groups: &'a Groups, tenant: Kid, start: Option<Position>, log_size: u64) -> Self {
        Self {
            groups,
            log_size,
            start,
            tops: Children::from(tenant, start.map(|it| it.top)),
            below: None,
        }
    }

    pub(super) fn next(&mut self) -> Result<Option<Entry>, Fault> {
        while let Some(position) = self.next_position()? {
            let row = self.groups.key_state(&position.below.unwrap_or(position.top))?;
            if let Some(row) =
                row.filter(|it| it.state == KeyState::Active && it.created_leaf < self.log_size)
            {
                return Ok(Some(Entry { position, row }));
            }
        }
        Ok(None)
    }

    fn next_position(&mut self) -> Result<Option<Position>, Fault> {
        loop {
            if let Some(children) = &mut self.below
                && let Some(kid) = children.next(self.groups)?
            {
                return Ok(Some(Position {
                    top: children.parent,
                    below: Some(kid),
                }));
            }
            let Some(top) = self.tops.next(self.groups)? else {
                return Ok(None);
            };
            let first = self
                .start
                .take()
                .filter(|it| it.top == top)
                .and_then(|it| it.below);
            self.below = Some(Children::from(top, first));
            if first.is_none() {
                return Ok(Some(Position { top, below: None }));
            }
        }
    }
}
