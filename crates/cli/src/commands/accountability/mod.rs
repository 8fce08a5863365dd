//! Commands with which a controller meets and demonstrates its own duties: recipients, the access ledger,
//! breaches, documents and reports.

pub(crate) mod accesses;
pub(crate) mod breach;
mod bundle;
pub(crate) mod doctor;
pub(crate) mod document;
pub(crate) mod evidence;
pub(crate) mod recipient;
pub(crate) mod ropa;
