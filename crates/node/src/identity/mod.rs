//! The identities of peers and requesters. The server reads them from certificates.

pub mod candidate;
pub mod directory;
pub mod peer;
pub mod requester;
