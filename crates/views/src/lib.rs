//! Shows the API's messages as JSON, as text and as printable pages. The `eunoe` command, the console and the
//! webhook relay share these forms. JSON keys are a stable interface: they may be added, but never changed.
#![forbid(unsafe_code)]

pub mod accesses;
pub mod breach;
pub mod cluster;
pub mod confirmation;
pub mod document;
pub mod erasure;
pub mod evidence;
pub mod export;
pub mod findings;
pub mod language;
pub mod page;
pub mod policy;
pub mod queries;
pub mod recipient;
pub mod retention;
pub mod ropa;
