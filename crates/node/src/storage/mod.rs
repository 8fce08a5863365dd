//! Finds conversations and reads their rows, without decrypting them or checking a policy.

pub(crate) mod attachment;
pub(crate) mod cache;
pub(crate) mod content;
pub(crate) mod encrypted;
pub(crate) mod held;
pub(crate) mod naming;
pub(crate) mod pins;
mod recent_rows;
pub(crate) mod rejection;
pub(crate) mod scan;
pub(crate) mod version;
