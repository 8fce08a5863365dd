//! Tables of golden bytes, as pairs of name and hex. A mismatch prints the whole new table for comparison.

use std::fmt::Write as _;

use super::Rows;

/// Decodes hex.
pub(crate) fn unhex(text: &str) -> Vec<u8> {
    hex::decode(text).expect("valid hex")
}

/// Panics unless `actual` equals the table.
pub(crate) fn assert_golden(table: &[(&str, &str)], actual: &[(String, Vec<u8>)]) {
    let actual: Vec<(String, String)> = actual
        .iter()
        .map(|(name, bytes)| (name.clone(), hex::encode(bytes)))
        .collect();
    let same = table.len() == actual.len()
        && table
            .iter()
            .zip(&actual)
            .all(|(golden, actual)| (golden.0, golden.1) == (&actual.0, &actual.1));
    if same {
        return;
    }
    let mut report = String::from(
        "stored bytes changed, so old data would be unreadable: keep the old lines and give the new \
         encoding its own tag (docs/reference/storage-format.md#changing-a-stored-format). \
         The table would now be:\n",
    );
    for (name, bytes) in &actual {
        let known = table.iter().any(|golden| golden.0 == name && golden.1 == bytes);
        writeln!(
            report,
            "    (\"{name}\", \"{bytes}\"),{}",
            if known { "" } else { " // differs" }
        )
        .expect("writing to a string cannot fail");
    }
    panic!("{report}");
}

/// All rows of a state, each named by its key in hex.
pub(crate) fn rows_of(rows: &Rows) -> Vec<(String, Vec<u8>)> {
    rows.0
        .iter()
        .map(|(key, value)| (hex::encode(key), value.clone()))
        .collect()
}
