//! Purposes, consent and the rights of data subjects (docs/design/rights.md).
//!
//! Two mechanisms carry every feature: encrypted records and the policy check in [`permit`]. The records hold
//! protocol messages, so the calls here take and return those, and validate them themselves.

pub(crate) mod attributes;
pub mod cache;
pub mod cases;
mod cleanup;
mod consent;
pub mod export;
pub(crate) mod family;
pub(crate) mod holds;
pub(crate) mod jobs;
mod link;
mod minimise;
mod notices;
mod objection;
pub mod permit;
mod policy;
pub mod rectify;
mod restriction;
mod review;
pub(crate) mod subject;
