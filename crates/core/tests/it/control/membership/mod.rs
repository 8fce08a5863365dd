//! Admission of nodes.

mod addresses;
mod approval;
mod recovery;
mod tls_key;
