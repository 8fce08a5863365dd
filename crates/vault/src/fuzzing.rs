//! Entry points for the fuzzers. Built only with the feature `fuzzing`.

pub use crate::file::fuzzing::{BLOCKS, repair};
use eunoe_types::fuzzing::Form;

/// Blocks of a vault's file. The harness adds the trailing checksum, because a fuzzer cannot guess a hash.
pub const FORMS: &[Form] = crate::file::fuzzing::FORMS;

/// The catalog of a vault with external keys, without its checksum.
pub const CATALOGS: &[Form] = &[("vault catalog", |bytes| {
    let catalog = crate::wrapped::Catalog::decode_body(bytes)?;
    Ok(catalog.encode_body().into())
})];
