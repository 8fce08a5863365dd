//! The identity in a certificate: a single SPIFFE URI of this realm.
//!
//! A certificate must have exactly one URI among its subject alternative names. Additional host names and
//! addresses are allowed, since a node's certificate needs them. A second URI is not, because the identity
//! would be ambiguous.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_cluster::identity::peer::{IdentityError, PeerIdentity, SpkiHash};
use eunoe_core::placement::{Country, Site};
use eunoe_types::{Grant, NodeId, Realm, Role, TenantId, TimeMs};
use sha2::{Digest as _, Sha256};
use tokio_util::sync::CancellationToken;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The tenants that a caller may act for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TenantScope {
    /// Any tenant (`*`, or `_all` in a certificate).
    Any,
    /// Only this tenant.
    Name(TenantId),
}

impl TenantScope {
    /// The only tenant, unless it is any.
    pub fn name(&self) -> Option<&TenantId> {
        match self {
            TenantScope::Any => None,
            TenantScope::Name(name) => Some(name),
        }
    }

    /// Whether it includes `tenant`.
    pub fn includes(&self, tenant: &TenantId) -> bool {
        match self {
            TenantScope::Any => true,
            TenantScope::Name(name) => name == tenant,
        }
    }
}

/// A caller, as identified by its certificate or token. It is in the extensions of every request that passes
/// the gate.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientIdentity {
    /// The tenants that it may act for.
    pub tenant: TenantScope,
    /// Its role.
    pub role: Role,
    /// Whether it was authenticated by a token rather than a certificate.
    pub by_token: bool,
    /// The tenant's reference for the calling person. Tokens carry one; certificates do not. For the
    /// role recipient, both carry the recipient's name.
    pub subject: Option<String>,
    /// The caller's country, as claimed by the issuer of the certificate or token. `None` if it is not
    /// stated.
    pub country: Option<Country>,
    /// When the credential expires. A stream that is still open ends then. Certificate expiry is watched by
    /// the connection.
    pub until: Option<SystemTime>,
    /// When its token was issued. `None` without a token, or if the token does not state it.
    pub issued: Option<TimeMs>,
    /// How far the clock that dated its token may be ahead, in milliseconds.
    pub leeway_ms: u64,
    /// The configured name of its token's issuer. A privacy link has none.
    pub issuer: Option<Arc<str>>,
    /// The agent whom its token names for the conversations that it starts.
    pub agent: Option<String>,
    /// The key that its connection presented, if any.
    pub key: Option<SpkiHash>,
    /// Whether the gate admitted it from a country without a transfer instrument, so that it may get no data.
    pub is_transfer_blocked: bool,
    /// Whether its token is not from the first issuer that may issue its tenant's DPOs. One person has a different
    /// subject at each issuer, so such a token does not count where an action requires two people.
    pub is_from_further_issuer: bool,
}

/// Omits the person's reference.
impl fmt::Debug for ClientIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientIdentity")
            .field("tenant", &self.tenant)
            .field("role", &self.role)
            .finish_non_exhaustive()
    }
}

/// A connection on the client listener, with the identity in its certificate, before any token is checked. It
/// is in the extensions of every request and grants no permission.
#[derive(Clone, Debug)]
pub struct ClientConnection {
    /// `None` if no certificate was presented, which only listeners that accept tokens allow.
    pub certified: Option<ClientIdentity>,
    /// Cancelled once a valid token arrives. A connection without a certificate is soon closed unless one
    /// does.
    pub(crate) token_verified: CancellationToken,
}

impl ClientConnection {
    /// Creates the state of a connection that has just completed its handshake.
    pub fn new(certified: Option<ClientIdentity>) -> Self {
        Self {
            certified,
            token_verified: CancellationToken::new(),
        }
    }
}

impl ClientIdentity {
    /// Returns an identity that has only a tenant and a role.
    pub(crate) fn new(tenant: TenantScope, role: Role) -> Self {
        Self {
            tenant,
            role,
            by_token: false,
            subject: None,
            country: None,
            until: None,
            issued: None,
            leeway_ms: 0,
            issuer: None,
            agent: None,
            key: None,
            is_transfer_blocked: false,
            is_from_further_issuer: false,
        }
    }

    /// Whether a source of credentials with this grant may issue it.
    pub(crate) fn is_within(&self, grant: &Grant) -> bool {
        grant.has_role(self.role) && grant.has_tenant(self.tenant.name())
    }

    /// The identity used to distinguish people where an action requires two. A token's subject is one person
    /// whatever the role, so one person with several roles cannot count as two. Certificates carry only a
    /// role, so two certificates with the same role count as one person. The person behind a certificate is
    /// unknown, so a certificate and a token never count as two people.
    pub fn person(&self) -> RequesterIdentity {
        match &self.subject {
            Some(subject) => RequesterIdentity {
                by_token: self.by_token,
                ..RequesterIdentity::of_user(subject)
            },
            None => RequesterIdentity::of_role(self.role, self.by_token),
        }
    }
}

/// The SHA-256 of a certificate's public key.
pub fn spki_sha256(certificate: &[u8]) -> Result<SpkiHash, IdentityError> {
    Ok(Sha256::digest(parse(certificate)?.public_key().raw).into())
}

/// The expiry time of a certificate. An expiry before 1970 is clamped to the Unix epoch.
pub(super) fn expiry(certificate: &[u8]) -> Result<SystemTime, IdentityError> {
    let seconds = parse(certificate)?.validity().not_after.timestamp();
    let after = Duration::from_secs(u64::try_from(seconds).unwrap_or_default());
    UNIX_EPOCH.checked_add(after).ok_or(IdentityError::Malformed)
}

/// Parses a client's certificate: `spiffe://<realm>/tenant/<name|*|_all>/role/<role>`, optionally followed
/// by `/name/<recipient>` for the role recipient, and by `/country/<code>` for the client's location.
pub(super) fn client(certificate: &[u8], realm: Realm) -> Result<ClientIdentity, IdentityError> {
    client_of(uri(&parse(certificate)?)?, realm)
}

/// Parses a client's URI.
pub(super) fn client_of(uri: &str, realm: Realm) -> Result<ClientIdentity, IdentityError> {
    client_path(path(uri, realm)?)
}

/// Parses a node's certificate: `spiffe://<realm>/site/<country>/<place>/<facility>/node/<id>`.
pub(super) fn peer(certificate: &[u8], realm: Realm) -> Result<PeerIdentity, IdentityError> {
    peer_in(&parse(certificate)?, realm)
}

/// Like `peer`, but rejects a certificate that is valid for more than `days_max` days.
pub(super) fn short_lived_peer(
    certificate: &[u8],
    realm: Realm,
    days_max: u32,
) -> Result<PeerIdentity, IdentityError> {
    let parsed = parse(certificate)?;
    let peer = peer_in(&parsed, realm)?;
    let validity = parsed.validity();
    let seconds = validity.not_after.timestamp() - validity.not_before.timestamp();
    if seconds > i64::from(days_max) * 86_400 {
        return Err(IdentityError::TooLong);
    }
    Ok(peer)
}

fn peer_in(certificate: &X509Certificate<'_>, realm: Realm) -> Result<PeerIdentity, IdentityError> {
    let (site, node) = node_of(uri(certificate)?, realm)?;
    Ok(PeerIdentity {
        node,
        spki_sha256: Sha256::digest(certificate.public_key().raw).into(),
        site,
    })
}

/// Parses a node's URI into its site and id.
pub(super) fn node_of(uri: &str, realm: Realm) -> Result<(Site, NodeId), IdentityError> {
    node_path(path(uri, realm)?)
}

fn parse(certificate: &[u8]) -> Result<X509Certificate<'_>, IdentityError> {
    match X509Certificate::from_der(certificate) {
        Ok(([], parsed)) => Ok(parsed),
        Ok(_) | Err(_) => Err(IdentityError::Malformed),
    }
}

fn uri<'a>(certificate: &'a X509Certificate<'a>) -> Result<&'a str, IdentityError> {
    let names = certificate
        .subject_alternative_name()
        .map_err(|_| IdentityError::Malformed)?;
    let names = names
        .map(|extension| extension.value.general_names.as_slice())
        .unwrap_or_default();
    let mut uris = names.iter().filter_map(|name| {
        if let GeneralName::URI(uri) = name {
            Some(*uri)
        } else {
            None
        }
    });
    match (uris.next(), uris.next()) {
        (Some(uri), None) => Ok(uri),
        (None | Some(_), _) => Err(IdentityError::NotOneUri),
    }
}

fn path(uri: &str, realm: Realm) -> Result<&str, IdentityError> {
    let path = uri
        .strip_prefix("spiffe://")
        .and_then(|rest| rest.strip_prefix(realm.to_string().as_str()));
    path.and_then(|path| path.strip_prefix('/'))
        .ok_or(IdentityError::Realm)
}

fn client_path(path: &str) -> Result<ClientIdentity, IdentityError> {
    let segments: Vec<&str> = path.split('/').collect();
    let (tenant, role, name, rest) = match &segments[..] {
        [
            "tenant",
            tenant,
            "role",
            role @ "recipient",
            "name",
            name,
            rest @ ..,
        ] if !name.is_empty() => (*tenant, *role, Some((*name).to_owned()), rest),
        ["tenant", tenant, "role", role, rest @ ..] => (*tenant, *role, None, rest),
        _ => return Err(IdentityError::Path),
    };
    let country = match rest {
        [] => None,
        ["country", country] => Some(*country),
        _ => return Err(IdentityError::Path),
    };
    let country = country.map(|code| {
        // Only the canonical spelling of a country is accepted, as for sites.
        let known = Country::from_lower_case(code);
        let known = known.filter(|country| country.code().eq_ignore_ascii_case(code));
        known.ok_or(IdentityError::Path)
    });
    let tenant = match tenant {
        // SPIFFE forbids `*` in a path. No tenant's name contains an underscore.
        "*" | "_all" => TenantScope::Any,
        name => TenantScope::Name(TenantId::new(name).map_err(|_| IdentityError::Path)?),
    };
    let role = Role::from_name(role).ok_or(IdentityError::Path)?;
    Ok(ClientIdentity {
        subject: name,
        country: country.transpose()?,
        ..ClientIdentity::new(tenant, role)
    })
}

fn node_path(path: &str) -> Result<(Site, NodeId), IdentityError> {
    let path = path.strip_prefix("site/").ok_or(IdentityError::Path)?;
    let (text, id) = path.split_once("/node/").ok_or(IdentityError::Path)?;
    let site = Site::parse(text).ok().filter(|site| site.as_str() == text);
    let site = site.ok_or(IdentityError::Site)?;
    // Only the canonical spelling of an id is accepted, as for sites: digits only and no leading zero, which
    // also excludes node 0.
    let canonical = id.bytes().all(|byte| byte.is_ascii_digit()) && !id.starts_with('0');
    let id = id.parse().ok().filter(|_| canonical).ok_or(IdentityError::Path)?;
    Ok((site, NodeId(id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REALM: Realm = Realm([0xab; 16]);

    fn read_client(uri: &str) -> Result<ClientIdentity, IdentityError> {
        client_of(uri, REALM)
    }

    fn read_node(uri: &str) -> Result<(Site, NodeId), IdentityError> {
        node_of(uri, REALM)
    }

    #[test]
    fn one_person_in_two_roles_is_one_person() {
        let identity = |role, subject: Option<&str>| ClientIdentity {
            by_token: subject.is_some(),
            subject: subject.map(str::to_owned),
            ..ClientIdentity::new(TenantScope::Any, role)
        };
        let dpo = identity(Role::Dpo, Some("a"));
        assert!(dpo.person() == identity(Role::Platform, Some("a")).person());
        assert!(dpo.person() != identity(Role::Dpo, Some("b")).person());
        assert!(dpo.person() != identity(Role::Dpo, None).person());
        assert!(identity(Role::Dpo, None).person() != identity(Role::Platform, None).person());
    }

    #[test]
    fn a_client_has_a_tenant_and_a_role() {
        for role in Role::ALL {
            let uri = format!("spiffe://{REALM}/tenant/acme/role/{}", role.name());
            let tenant = TenantScope::Name(TenantId::new("acme").unwrap());
            let expected = ClientIdentity::new(tenant, role);
            assert_eq!(read_client(&uri), Ok(expected.clone()));
            let country = Country::from_lower_case("ch");
            let abroad = ClientIdentity { country, ..expected };
            assert_eq!(read_client(&format!("{uri}/country/ch")), Ok(abroad));
        }
        let any = read_client(&format!("spiffe://{REALM}/tenant/*/role/operator")).unwrap();
        assert_eq!(any.tenant, TenantScope::Any);
        let spiffe = read_client(&format!("spiffe://{REALM}/tenant/_all/role/operator"));
        assert_eq!(spiffe, Ok(any));
        assert!(TenantId::new("_all").is_err());
        let crm = read_client(&format!(
            "spiffe://{REALM}/tenant/acme/role/recipient/name/crm/country/ie"
        ))
        .unwrap();
        assert_eq!(
            (crm.subject.as_deref(), crm.country),
            (Some("crm"), Country::from_lower_case("ie"))
        );
    }

    #[test]
    fn malformed_client_uris_are_rejected() {
        let other = Realm([1; 16]);
        for uri in [
            format!("spiffe://{other}/tenant/acme/role/agent"),
            format!("https://{REALM}/tenant/acme/role/agent"),
            format!("SPIFFE://{REALM}/tenant/acme/role/agent"),
            format!("spiffe://{REALM}x/tenant/acme/role/agent"),
            format!(
                "spiffe://{}/tenant/acme/role/agent",
                REALM.to_string().to_uppercase()
            ),
        ] {
            assert_eq!(read_client(&uri), Err(IdentityError::Realm), "{uri}");
        }
        for rest in [
            "tenant/acme/role/root",
            "tenant/Acme/role/agent",
            "tenant//role/agent",
            "tenant/acme/role/agent/",
            "tenant/acme/role/agent?x=1",
            "tenant/acme/role/agent/role/dpo",
            "tenant/acme/role/agent/name/anna",
            "tenant/acme/role/recipient/name/",
            "tenant/acme/role/agent/country",
            "tenant/acme/role/agent/country/",
            "tenant/acme/role/agent/country/CH",
            "tenant/acme/role/agent/country/uk",
            "tenant/acme/role/agent/country/eu",
            "tenant/acme/role/agent/country/ch/zrh",
            "tenant/acme",
            "node/1",
            "",
        ] {
            assert_eq!(
                read_client(&format!("spiffe://{REALM}/{rest}")),
                Err(IdentityError::Path),
                "{rest}"
            );
        }
    }

    #[test]
    fn a_node_uri_must_be_canonical() {
        let site = Site::parse("de/fra/fra1").unwrap();
        assert_eq!(
            read_node(&format!("spiffe://{REALM}/site/de/fra/fra1/node/7")),
            Ok((site, NodeId(7)))
        );
        for (rest, error) in [
            ("site/de/fra/fra1/node/0", IdentityError::Path),
            ("site/de/fra/fra1/node/07", IdentityError::Path),
            ("site/de/fra/fra1/node/+7", IdentityError::Path),
            ("site/de/fra/fra1/node/", IdentityError::Path),
            ("site/de/fra/fra1/node/7/", IdentityError::Path),
            ("site/de/fra/fra1/node/18446744073709551616", IdentityError::Path),
            ("site/de/fra/fra1/node/1/node/7", IdentityError::Path),
            ("site/de/fra/fra1", IdentityError::Path),
            ("node/7", IdentityError::Path),
            ("tenant/*/role/agent", IdentityError::Path),
            ("site/DE/fra/fra1/node/7", IdentityError::Site),
            // An alias is not the canonical spelling.
            ("site/el/ath/ath1/node/7", IdentityError::Site),
            ("site/eu-central-2/node/7", IdentityError::Site),
            ("site/eu/central/2/node/7", IdentityError::Site),
            ("site/de/fra/node/7", IdentityError::Site),
        ] {
            assert_eq!(
                read_node(&format!("spiffe://{REALM}/{rest}")),
                Err(error),
                "{rest}"
            );
        }
    }

    #[test]
    fn debug_output_omits_the_person() {
        let mut identity = read_client(&format!("spiffe://{REALM}/tenant/acme/role/agent")).unwrap();
        identity.subject = Some("anna@example.eu".to_owned());
        let shown = format!("{:?}", ClientConnection::new(Some(identity)));
        assert!(shown.contains("acme") && !shown.contains("anna"), "{shown}");
    }

    #[test]
    fn a_scope_includes_its_tenants() {
        let acme = TenantId::new("acme").unwrap();
        let other = TenantId::new("other").unwrap();
        assert!(TenantScope::Any.includes(&other));
        assert!(TenantScope::Name(acme.clone()).includes(&acme));
        assert!(!TenantScope::Name(acme).includes(&other));
    }
}
