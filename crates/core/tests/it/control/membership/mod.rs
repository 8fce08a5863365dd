//! Admission of nodes.

mod addresses;
mod approval;
mod recovery;
mod removal;
mod tls_key;
