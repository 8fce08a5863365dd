//! Parses hex-encoded ids and keys in files and requests.

/// Parses `N` bytes from exactly `2 N` hex digits.
pub fn bytes<const N: usize>(text: &str) -> Option<[u8; N]> {
    if text.len() != 2 * N {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, pair) in bytes.iter_mut().zip(text.as_bytes().chunks_exact(2)) {
        *byte = (value(pair[0])? << 4) | value(pair[1])?;
    }
    Some(bytes)
}

/// Formats bytes as lower-case hex digits.
pub(crate) fn text(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn value(digit: u8) -> Option<u8> {
    char::from(digit)
        .to_digit(16)
        .and_then(|value| u8::try_from(value).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_the_exact_number_of_hex_digits() {
        assert_eq!(bytes("0aF0"), Some([0x0a, 0xf0]));
        for bad in ["", "0a", "0aF", "0aF00", "0aF0 ", "+aF0", "0agg", "éa", "0aé"] {
            assert_eq!(bytes::<2>(bad), None, "{bad}");
        }
    }
}
