//! Decides whether a value must be kept, from all its owners (docs/design/rights.md#keeping). Every removal needs the
//! [`Unkept`] that this issues. Whether a value may be served is another question, which the gate answers.

mod conversation;
mod kept;
mod owners;
mod verdict;

pub use conversation::ConversationOwners;
pub use kept::Kept;
pub use owners::Keeping;
pub use verdict::{Keeper, Removal, Unkept, Verdict};
