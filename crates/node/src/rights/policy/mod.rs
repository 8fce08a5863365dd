//! A tenant's processing policy and related settings.

mod facts;
mod restore;
mod store;
mod validate;
