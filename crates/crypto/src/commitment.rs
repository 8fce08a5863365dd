//! Public commitments, which the transparency log records in place of a key's name
//! (docs/design/erasure.md#transparency-log).

use aws_lc_rs::digest::{Context, SHA256};
use eunoe_types::{Kid, Realm};

use crate::SecretKey;
use crate::secret::wiped_after;

/// A SHA-256 commitment. It is not secret.
pub type Commitment = [u8; 32];

/// `c`: commits to the subject (or conversation, bucket or tenant) that a key record belongs to.
///
/// Testing a guess requires `blind`, which is erased with the record. `reference` is the caller's name for
/// the subject, and is empty for kinds that have none.
pub fn subject_commitment(
    realm: Realm,
    kid: Kid,
    blind: &SecretKey,
    tenant: &str,
    reference: &[u8],
) -> Commitment {
    // A tenant's name has no zero byte, so the separator is unambiguous.
    let name_hash = sha256(&[tenant.as_bytes(), &[0], reference]);
    sha256(&[
        b"eunoe/subject-commit/v1\0",
        &realm.0,
        &kid.0,
        blind.expose(),
        &name_hash,
    ])
}

/// `kc`: commits to a record key. If the key leaks after its erasure, this disproves the destruction claim.
pub fn key_commitment(record_key: &SecretKey) -> Commitment {
    sha256(&[b"eunoe/key-commit/v1\0", record_key.expose()])
}

/// `root_commit`: commits to an epoch's root.
pub fn root_commitment(root: &SecretKey) -> Commitment {
    sha256(&[b"eunoe/root-commit/v1\0", root.expose()])
}

/// Commits to a sub-key of a shared root, so that a false sub-key identifies the holder that sent it
/// (docs/design/erasure.md, rule R16).
pub fn sub_key_commitment(sub_key: &SecretKey) -> Commitment {
    sha256(&[b"eunoe/sub-key-commit/v1\0", sub_key.expose()])
}

/// Hashes `parts` and wipes the stack, because the hash function leaves copies of the keys in its frames.
fn sha256(parts: &[&[u8]]) -> Commitment {
    wiped_after(|| {
        let mut context = Context::new(&SHA256);
        for part in parts {
            context.update(part);
        }
        let mut out = [0; 32];
        out.copy_from_slice(context.finish().as_ref());
        out
    })
}
