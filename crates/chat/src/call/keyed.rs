//! Identifiers that only the holder of a tenant's key can compute.

use eunoe_crypto::LookupKey;
use eunoe_keyring::Tenant;

/// Returns a keyed hash of a label and a list of values, which is valid only in this cluster.
pub fn keyed(tenant: &Tenant, label: &str, values: &[&[u8]]) -> [u8; 16] {
    hash(tenant.lookup(), label, values)
}

/// Like [`keyed`], for a hash that outlasts the tenant's move. Name a key by its [lasting id](Tenant::lasting_id).
pub fn lasting(tenant: &Tenant, label: &str, values: &[&[u8]]) -> [u8; 16] {
    hash(tenant.lasting_lookup(), label, values)
}

fn hash(key: &LookupKey, label: &str, values: &[&[u8]]) -> [u8; 16] {
    // Request ids use the same key, and are text, which never starts with this byte.
    let mut input = vec![0xfe];
    for value in [label.as_bytes()].iter().chain(values) {
        input.extend((value.len() as u64).to_be_bytes());
        input.extend(*value);
    }
    key.message_id(&input).0
}
