//! Generates request ids for callers that supply none. Without an id, an attempt could not be retried safely.

/// Sets `id` to a random value if it is empty.
pub(crate) fn ensure(id: &mut String) {
    if id.is_empty() {
        let mut random = [0u8; 16];
        getrandom::fill(&mut random).expect("the system has a source of randomness");
        *id = format!("{:032x}", u128::from_be_bytes(random));
    }
}
