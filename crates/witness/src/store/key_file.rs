//! The witness's key file: the verifier key followed by the seed, so that a bit flip in either is detected.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_evidence::{Cosigner, KeyName, VerifierKey};
use zeroize::Zeroizing;

use super::WitnessStoreError;
use super::disk::StateDir;

pub(super) const NAME: &str = "key";
/// Upper bound for a verifier key, a seed and two newlines.
const BYTES_MAX: usize = 1024;
const SEED_BYTES: usize = 32;

/// Reads the key, or returns `None` if the directory has none.
pub(super) fn read(dir: &StateDir, name: &KeyName) -> Result<Option<Cosigner>, WitnessStoreError> {
    let Some(bytes) = dir.read(NAME, BYTES_MAX)? else {
        return Ok(None);
    };
    if dir.is_open_to_others(NAME)? {
        return Err(WitnessStoreError::OpenToOthers { path: dir.file(NAME) });
    }
    let (verifier, seed) = parse(&bytes)
        .ok_or_else(|| WitnessStoreError::damaged(&dir.file(NAME), "it does not contain a valid key"))?;
    let cosigner = Cosigner::from_seed(verifier.name().clone(), &seed).map_err(WitnessStoreError::Key)?;
    if *cosigner.verifier() != verifier {
        let problem = "its seed does not match its verifier key";
        return Err(WitnessStoreError::damaged(&dir.file(NAME), problem));
    }
    if verifier.name() != name {
        return Err(WitnessStoreError::NameMismatch(verifier.name().clone()));
    }
    Ok(Some(cosigner))
}

/// Generates and stores a key.
pub(super) fn generate(dir: &StateDir, name: KeyName) -> Result<Cosigner, WitnessStoreError> {
    let mut seed = Zeroizing::new([0; SEED_BYTES]);
    getrandom::fill(&mut *seed).map_err(WitnessStoreError::Randomness)?;
    let cosigner = Cosigner::from_seed(name, &seed).map_err(WitnessStoreError::Key)?;
    // Preallocated, so that no reallocation leaves a copy of the seed behind.
    let mut text = Zeroizing::new(String::with_capacity(BYTES_MAX));
    text.push_str(&cosigner.verifier().to_string());
    text.push('\n');
    STANDARD.encode_string(*seed, &mut text);
    text.push('\n');
    dir.replace(NAME, text.as_bytes())?;
    Ok(cosigner)
}

fn parse(bytes: &[u8]) -> Option<(VerifierKey, Zeroizing<[u8; SEED_BYTES]>)> {
    let text = std::str::from_utf8(bytes).ok()?;
    let (verifier, rest) = text.split_once('\n')?;
    let decoded = Zeroizing::new(STANDARD.decode(rest.strip_suffix('\n')?).ok()?);
    let mut seed = Zeroizing::new([0; SEED_BYTES]);
    if decoded.len() != SEED_BYTES {
        return None;
    }
    seed.copy_from_slice(&decoded);
    Some((VerifierKey::parse(verifier).ok()?, seed))
}
