//! Parses ids and hashes of a fixed length, for requests and for the configuration.

/// Parses `N` bytes from exactly `2 N` hex digits.
pub fn parse_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    hex::decode_to_slice(text, &mut bytes).ok()?;
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_the_exact_number_of_hex_digits() {
        assert_eq!(parse_hex("0aF0"), Some([0x0a, 0xf0]));
        for bad in ["", "0a", "0aF", "0aF00", "0aF0 ", "+aF0", "0agg", "éa", "0aé"] {
            assert_eq!(parse_hex::<2>(bad), None, "{bad}");
        }
    }
}
