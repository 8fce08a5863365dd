//! A tenant's processing policy and related settings.

mod facts;
mod floors;
mod former;
mod replay;
mod restore;
pub(crate) mod stale;
mod store;
mod validate;
