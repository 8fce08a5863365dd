//! What all commands of `eunoe` share: options, connections, files, output and errors.
#![forbid(unsafe_code)]

pub mod annex;
pub mod certificates;
pub mod config_tables;
pub mod context;
pub mod cosignatures;
pub mod encoding;
pub mod evidence;
pub mod failure;
pub mod files;
pub mod https;
pub mod json;
pub mod key_hash;
pub mod kubernetes;
pub mod options;
pub mod output;
pub mod reference;
pub mod signals;
pub mod streams;
