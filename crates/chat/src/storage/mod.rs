//! Finds conversations and reads their rows, without decrypting them or checking a policy.

pub mod annotation;
pub mod attachment;
pub mod budget;
pub mod cache;
pub mod content;
pub mod encrypted;
pub mod held;
pub mod journal;
pub mod keeping;
pub mod loss;
pub mod loss_origin;
pub mod naming;
pub mod pins;
pub mod reach;
mod recent_rows;
pub mod redaction;
pub(crate) mod rejection;
pub mod scan;
pub mod value_names;
pub mod version;
