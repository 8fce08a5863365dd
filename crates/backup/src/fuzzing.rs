//! Entry points for the fuzzers. Built only with the feature `fuzzing`.

use eunoe_types::DecodeError;
use eunoe_types::fuzzing::Form;
use sha2::{Digest as _, Sha256};

use crate::SetManifest;

/// Manifests of backup sets without their trailing hash, because a fuzzer cannot guess a hash.
pub const FORMS: &[Form] = &[("set manifest body", |body| {
    let whole = [body, &Sha256::digest(body)[..]].concat();
    let manifest = SetManifest::decode(&whole).map_err(|_| DecodeError::Range)?;
    let mut again = manifest.encode();
    again.truncate(again.len().saturating_sub(32));
    Ok(again.into())
})];
