//! A tenant's processing policy and related settings.

mod facts;
mod floors;
mod former;
mod replay;
mod restore;
pub(super) mod stale;
mod store;
mod validate;
