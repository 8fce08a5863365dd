//! Cases, which track the requests of data subjects.
//!
//! A case is up to three records. Its facts belong to the tenant and survive the person's erasure. Its
//! reference and texts belong to the person. While it is open, a third record lists it by deadline.

mod calls;
pub mod deadline;
mod expiry;
mod settle;
mod steps;
pub(super) mod store;

pub(super) use settle::Awaited;
