//! Hex encoding and random bytes.

pub use eunoe_verifier::text::hex;

use crate::failure::Failure;

/// Returns bytes from the operating system's random number generator.
pub fn random<const N: usize>() -> Result<[u8; N], Failure> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| Failure::io("get random bytes", &error))?;
    Ok(bytes)
}
