//! The identities of peers, which the server reads from their credentials, and the directory
//! of admitted nodes.

pub mod candidate;
pub mod directory;
pub mod peer;
pub mod revocations;
pub mod site;
pub mod trust;
