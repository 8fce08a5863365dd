//! Fuzz targets for certificates and the identities in them.

use eunoe_types::Realm;
use eunoe_types::fuzzing::{Reader, text};

use super::{TenantScope, identity};

/// The realm that certificates have to name.
pub(crate) const REALM: Realm = Realm([0xab; 16]);

/// Parsers for DER certificates and the URIs in them. An accepted URI must be the only spelling of its
/// identity, except that `*` and `_all` both mean all tenants.
pub(crate) const READERS: &[Reader] = &[
    ("certificate", |der| {
        let key = identity::spki_sha256(der);
        let client = identity::client(der, REALM);
        let peer = identity::peer(der, REALM);
        assert!(
            client.is_err() || peer.is_err(),
            "a certificate identifies both a client and a node"
        );
        assert!(key.is_ok() || peer.is_err(), "a node has no key");
        key.is_ok()
    }),
    ("client URI", |bytes| {
        let Ok(Ok(client)) = text(bytes).map(|uri| identity::client_of(uri, REALM)) else {
            return false;
        };
        let tenant = match &client.tenant {
            TenantScope::Any if bytes.contains(&b'*') => "*",
            TenantScope::Any => "_all",
            TenantScope::Name(name) => name.as_str(),
        };
        let uri = format!("spiffe://{REALM}/tenant/{tenant}/role/{}", client.role.name());
        assert_eq!(uri.as_bytes(), bytes, "a client has two URIs");
        true
    }),
    ("node URI", |bytes| {
        let Ok(Ok((site, node))) = text(bytes).map(|uri| identity::node_of(uri, REALM)) else {
            return false;
        };
        let uri = format!("spiffe://{REALM}/site/{site}/node/{node}");
        assert_eq!(uri.as_bytes(), bytes, "a node has two URIs");
        true
    }),
];
