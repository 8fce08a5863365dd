//! Tells a watch whom a conversation's change may concern, and whether it only got messages.

use std::ops::Range;

use eunoe_types::{ConversationId, Fault, Kid, Seq};

use super::listing::Listing;
use crate::StateView;
use crate::data::queries::Query;
use crate::data::query::{head, message};
use crate::data::row::MessageRow;
use crate::encoding::fields;

/// A Bloom filter of the keys of those who ever took part in a conversation as staff.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StaffFilter(u64);

fields! { StaffFilter { 0 } }

impl StaffFilter {
    pub(super) fn with(self, staff: impl IntoIterator<Item = Kid>) -> Self {
        Self(staff.into_iter().fold(self.0, |all, kid| all | Self::bits(&kid)))
    }

    /// The last bytes of a key's id are random.
    fn bits(kid: &Kid) -> u64 {
        1 << (kid.0[14] % 64) | 1 << (kid.0[15] % 64)
    }

    /// False only if the key is not among them.
    pub fn may_contain(self, kid: &Kid) -> bool {
        self.0 & Self::bits(kid) == Self::bits(kid)
    }
}

/// What a listing has for watches, in a group with a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The conversation's agents and bots, including those who were removed.
    pub staff: StaffFilter,
    /// The number of its last change other than ordinary messages of known participants.
    pub revised: u64,
}

fields! { Route { staff, revised } }

/// The changes that one command has added to a group's index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// From the number of the group's last change before them, to that after them.
    pub numbers: Range<u64>,
    /// All of them.
    pub changes: Vec<ListedChange>,
}

/// One conversation's change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedChange {
    /// The tenant's key.
    pub tenant: Kid,
    /// The conversation.
    pub id: ConversationId,
    /// The change's number in its group.
    pub number: u64,
    /// The conversation's route after it.
    pub route: Option<Route>,
}

/// Asks for a conversation's route. `None` if it has not changed since the journal started, or was purged. Needs
/// cluster version 18.
pub struct RouteOf(pub ConversationId);

impl Query for RouteOf {
    type Answer = Option<Route>;

    fn run(&self, view: &dyn StateView) -> Result<Option<Route>, Fault> {
        Ok(Listing::read(view, &self.0)?.and_then(|listing| listing.route))
    }
}

/// Asks for a conversation's route and its last message, without the rows that the message refers to. It needs the same
/// capability as [`RouteOf`].
pub struct RouteAndLast(pub ConversationId);

impl Query for RouteAndLast {
    type Answer = Option<(Route, Seq, MessageRow)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let Some((route, head)) = RouteOf(self.0).run(view)?.zip(head(view, &self.0)?) else {
            return Ok(None);
        };
        Ok(message(view, &self.0, head.last_seq)?.map(|row| (route, head.last_seq, row)))
    }
}
