//! Admission of nodes.

mod approval;
mod recovery;
