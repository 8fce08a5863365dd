//! Proves possession of data to a peer that has the same data, without sending it.

use eunoe_types::Encoder;

use crate::SecretKey;
use crate::hash::keyed;

/// Computes a proof that the responder has these rows. `binding` is a secret of the connection that carries
/// the proof, so a proof obtained from another node on another connection is invalid on this one.
pub fn possession(binding: &SecretKey, nonce: &[u8; 32], rows: &[impl AsRef<[u8]>]) -> [u8; 32] {
    let mut e = Encoder::with_capacity(4_096);
    e.fixed(nonce).varint(rows.len() as u64);
    for row in rows {
        e.bytes(row.as_ref());
    }
    keyed(binding, &[&e.finish()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_is_bound_to_connection_nonce_and_all_rows() {
        let answer = |binding: u8, nonce: u8, rows: &[&str]| {
            possession(&SecretKey::from_bytes(&[binding; 32]), &[nonce; 32], rows)
        };
        let right = answer(1, 2, &["ab", "c"]);
        assert_eq!(right, answer(1, 2, &["ab", "c"]));
        for wrong in [
            answer(2, 2, &["ab", "c"]),
            answer(1, 1, &["ab", "c"]),
            answer(1, 2, &["a", "bc"]),
            answer(1, 2, &["c", "ab"]),
            answer(1, 2, &["ab"]),
            answer(1, 2, &["ab", "c", ""]),
        ] {
            assert_ne!(wrong, right);
        }
    }
}
