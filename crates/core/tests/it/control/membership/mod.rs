//! Admission of nodes.

mod addresses;
mod approval;
mod recovery;
