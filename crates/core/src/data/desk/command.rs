//! The operations of a desk.

use eunoe_types::{Kid, TimeMs};

use crate::data::command::NewParticipant;
use crate::encoding::{OneOf, variants};
use crate::record::{RecordWrite, Writes};

/// A change to a conversation other than to its messages.
#[derive(Clone, Debug, PartialEq)]
pub enum DeskAction<'a> {
    /// Reopens the conversation, unless it was closed at another time than this.
    Reopen(TimeMs),
    /// Adds or restores a participant.
    Add(NewParticipant<'a>),
    /// Removes the participant with this key, if there is one.
    Remove(Kid),
    /// Replaces the assignee.
    Assign {
        /// The new one, who is added or restored.
        agent: Option<NewParticipant<'a>>,
        /// Whether a different previous one is removed.
        remove_previous: bool,
    },
    /// Stores the conversation's labels, fields or read markers.
    Write(Vec<RecordWrite>),
    /// Replaces the encrypted title and external reference.
    Rename(&'a [u8]),
    /// Another action, if the desk row has this version. A proposal may be applied twice, and a late copy must not
    /// restore a participant who was removed in between.
    AtVersion(u64, Box<DeskAction<'a>>),
}

variants! {
    DeskAction<'a> {
        1 => Reopen(closed),
        2 => Add(person),
        3 => Remove(kid),
        4 => Assign { remove_previous, agent },
        5 => Write(writes: Writes::OF_DATA_GROUP),
        6 => AtVersion(version, action: OneOf(&[1, 2, 3, 4, 5, 7])),
        7 => Rename(sealed),
    }
}
