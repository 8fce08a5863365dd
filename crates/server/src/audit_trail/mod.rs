//! Audit events: which credential made which privileged call, and which calls were refused (ADRs 0053 and 0071).

pub(crate) mod action;
mod allowance;
mod anchor;
mod counters;
mod event;
mod filter;
mod json;
mod list;
mod message;
mod pseudonyms;
mod rate;
mod spool;
pub(crate) mod trace;
mod trail;
mod trust;
mod values;

pub use event::Audit;
pub(crate) use event::FOREIGN_TENANT;
pub(crate) use filter::Scope;
pub(crate) use trail::Trail;
pub(crate) use trust::TrustedSources;
