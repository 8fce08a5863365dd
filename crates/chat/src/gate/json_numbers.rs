//! Masks the [numbers](super::numbers) in the strings of a JSON document, in place. A string may be a JSON object
//! itself, as the arguments of a tool are. Both stay valid.

use zeroize::Zeroizing;

use super::numbers::{self, KEPT};

/// Characters, each with the position in the document at which it starts.
type Chars = Zeroizing<Vec<(char, usize)>>;

/// Returns how many numbers it masked.
pub(super) fn mask(json: &mut [u8]) -> u32 {
    let mut chars = Chars::new(Vec::with_capacity(json.len()));
    let mut at = 0;
    for chunk in json.utf8_chunks() {
        chars.extend(chunk.valid().char_indices().map(|(offset, c)| (c, at + offset)));
        at += chunk.valid().len();
        chars.extend(chunk.invalid().first().map(|_| ('\0', at)));
        at += chunk.invalid().len();
    }
    let strings = pieces(&chars).skip(1).step_by(2);
    strings.map(|string| mask_string(json, &unescaped(string))).sum()
}

/// Masks text that is not UTF-8. In Latin-1 and its relatives, a digit is its ASCII byte, and UTF-16 only adds a zero.
pub(super) fn mask_in_any_encoding(text: &mut [u8]) -> u32 {
    let mut chars = Chars::new(Vec::with_capacity(text.len()));
    let visible = text.iter().enumerate().filter(|(_, byte)| **byte != 0);
    chars.extend(visible.map(|(at, byte)| (char::from(*byte), at)));
    mask_chars(text, &chars)
}

/// Splits at unescaped quotation marks, so every second piece is a string.
fn pieces(chars: &[(char, usize)]) -> impl Iterator<Item = &[(char, usize)]> {
    let mut is_escaped = false;
    chars.split(move |(c, _)| {
        let is_mark = *c == '"' && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        is_mark
    })
}

/// An escaped letter or digit cannot be overwritten by one byte, so it becomes a zero like any control character.
fn unescaped(string: &[(char, usize)]) -> Chars {
    let mut chars = Chars::new(Vec::with_capacity(string.len()));
    let mut rest = string.iter().copied();
    while let Some((c, at)) = rest.next() {
        let plain = match (c == '\\').then(|| rest.next()).flatten() {
            None => Some(c),
            Some(('u', _)) => (rest.by_ref().take(4))
                .try_fold(0, |code, (digit, _)| Some(16 * code + digit.to_digit(16)?))
                .and_then(char::from_u32)
                .filter(|it| !it.is_ascii_alphanumeric()),
            Some((escaped, _)) => Some(escaped).filter(|it| !it.is_ascii_alphanumeric()),
        };
        chars.push((plain.unwrap_or('\0'), at));
    }
    chars
}

fn mask_string(json: &mut [u8], string: &[(char, usize)]) -> u32 {
    let visible = string
        .iter()
        .map(|(c, _)| *c)
        .filter(|c| !matches!(c, ' ' | '\0'));
    if !visible.take(2).eq(['{', '"']) {
        return mask_chars(json, string);
    }
    let mut count = 0;
    for (number, piece) in pieces(string).enumerate() {
        if number % 2 == 1 {
            count += mask_chars(json, &unescaped(piece));
            continue;
        }
        count += mask_chars(json, piece);
        for value in piece.split(|(c, _)| " \0:,[]{}".contains(*c)) {
            quote_if_masked(json, value);
        }
    }
    count
}

fn mask_chars(json: &mut [u8], chars: &[(char, usize)]) -> u32 {
    let mut text = Zeroizing::new(String::with_capacity(
        chars.iter().map(|(c, _)| c.len_utf8()).sum(),
    ));
    text.extend(chars.iter().map(|(c, _)| *c));
    let count = numbers::mask(&mut text);
    for (new, (old, at)) in text.chars().zip(chars).filter(|_| count > 0) {
        if new != *old {
            json[*at] = b'*';
        }
    }
    count
}

/// Makes a string of an inner object's number that has been masked. The quotation marks replace four of its stars.
fn quote_if_masked(json: &mut [u8], value: &[(char, usize)]) {
    const MARK: &[u8] = br#"\""#;
    if let [(_, first), .., (_, last)] = value
        && value.iter().all(|(c, _)| c.is_ascii_digit())
        && let bytes @ [b'*', ..] = &mut json[*first..=*last]
    {
        let end = bytes.len() - MARK.len();
        bytes.copy_within(bytes.len() - KEPT.., end - KEPT);
        bytes[..MARK.len()].copy_from_slice(MARK);
        bytes[end..].copy_from_slice(MARK);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_and_inner_objects_hide_no_number() {
        for (plain, masked) in [
            (
                r#"["4111\u00a01111\u00a01111\u00a01111"]"#,
                r#"["****\u00a0****\u00a0****\u00a01111"]"#,
            ),
            (
                r#"["{\"t\": \"card:\\n4111111111111111\"}"]"#,
                r#"["{\"t\": \"card:\\n************1111\"}"]"#,
            ),
            (
                r#"["{\"t\": \"\\u53f74111111111111111\"}"]"#,
                r#"["{\"t\": \"\\u53f7************1111\"}"]"#,
            ),
            (
                r#"["{\n \"n\": [12, 5555555555554444]}"]"#,
                r#"["{\n \"n\": [12, \"********4444\"]}"]"#,
            ),
            (
                r#"["\\", "n: 4111111111111111\u"#,
                r#"["\\", "n: ************1111\u"#,
            ),
        ] {
            let mut json = plain.as_bytes().to_vec();
            assert_eq!(mask(&mut json), 1, "{plain}");
            assert_eq!(mask(&mut json), 0, "{plain}");
            assert_eq!(String::from_utf8(json).unwrap(), masked);
        }
    }
}
