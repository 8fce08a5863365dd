//! Admission of nodes.

mod addresses;
mod approval;
mod leaders;
mod recovery;
mod removal;
mod revocation;
mod tls_key;
