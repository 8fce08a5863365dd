//! State transitions of the `backup` capability.

mod old_shares;
pub(crate) mod sets;
