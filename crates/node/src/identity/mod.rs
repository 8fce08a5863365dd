//! The identities of peers and requesters, which the server reads from their credentials, and the directory
//! of admitted nodes.

pub mod caller;
pub mod candidate;
pub mod directory;
pub mod peer;
pub mod requester;
pub mod revocations;
pub mod site;
pub mod trust;
