//! What all commands share: options, connections, files, output and errors.

pub(crate) mod annex;
pub(crate) mod certificates;
pub(crate) mod config_tables;
pub(crate) mod context;
pub(crate) mod cosignatures;
pub(crate) mod encoding;
pub(crate) mod evidence;
pub(crate) mod failure;
pub(crate) mod files;
pub(crate) mod https;
pub(crate) mod json;
pub(crate) mod options;
pub(crate) mod output;
pub(crate) mod reference;
pub(crate) mod signals;
