//! Audit events: which credential made which privileged call, and which calls were refused (ADR 0053).

mod anchor;
mod counters;
mod event;
mod json;
mod list;
mod message;
mod rate;
mod spool;
pub(crate) mod trace;
mod trail;

pub use event::Audit;
pub(crate) use trail::Trail;
