//! The hashes by which the [journal](super::journal) names lost values. They are part of the on-disk
//! format, and are stored only encrypted.

use eunoe_merkle::leaf_hash;

use crate::inventory::Value;

/// Returns the hash of a label, of a field's name or of an attribute's id. A title's name is empty.
pub fn hash(value: Value, name: impl AsRef<[u8]>) -> u64 {
    let digest = leaf_hash(&[value.name().as_bytes(), &[0], name.as_ref()].concat());
    digest[..8]
        .iter()
        .fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hashes_never_change() {
        let names = [
            (Value::Title, ""),
            (Value::Label, "a"),
            (Value::Field, "a"),
            (Value::Attribute, "p\0a"),
        ];
        assert_eq!(
            names.map(|(value, name)| format!("{:016x}", hash(value, name))),
            [
                "255ed5806275aa07",
                "4ba0ded80b159ff2",
                "ed3649876180f30b",
                "393035c5c1a6cbdf"
            ]
        );
    }
}
