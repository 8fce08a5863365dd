//! State transitions for the key trees: key creation and page staging.

pub(crate) mod create;
pub(crate) mod pages;
