//! The key trees: creation of keys and staging of pages.

pub(crate) mod apply;
pub(crate) mod command;
