//! The processing policy, consent and the rights of data subjects.
//!
//! Each RPC is a method of [`crate::Client`] that takes the request and returns the response. The method sets
//! the request's tenant.

mod case;
mod consent;
mod export;
mod hold;
mod moving;
mod pages;
mod policy;
mod subject;

pub use export::ExportStream;
pub use pages::{CasePages, ConsentPages};
