//! A tenant's processing policy and related settings.

mod facts;
mod former;
mod restore;
mod store;
mod validate;
