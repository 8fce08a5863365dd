//! Identifiers that only the holder of a tenant's key can compute.

use eunoe_keyring::Tenant;

/// Returns a keyed hash of a label and a list of values.
pub fn keyed(tenant: &Tenant, label: &str, values: &[&[u8]]) -> [u8; 16] {
    // Request ids use the same key, and are text, which never starts with this byte.
    let mut input = vec![0xfe];
    for value in [label.as_bytes()].iter().chain(values) {
        input.extend((value.len() as u64).to_be_bytes());
        input.extend(*value);
    }
    tenant.lookup().message_id(&input).0
}
