//! Puts a certificate into a Secret, signed by the built-in authority or by cert-manager.

use eunoe_cli_common::certificates::{
    AUTHORITY_VALIDITY, NODE_VALIDITY, SERVER_NAME, Signer, generate_key, node_identity,
};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output};
use eunoe_types::Role;
use kube::api::DynamicObject;
use serde_json::{Value, json};
use x509_parser::extensions::GeneralName;
use x509_parser::pem::parse_x509_pem;

use super::api::certificate_kind;
use super::manager::Manager;
use super::pruning;
use super::secrets::{CA, CERT, KEY, Secret};
use super::trust::contains;
use super::wait::{self, Poll};

/// A certificate with less time left is due for renewal.
const DAYS_LEFT_MIN: i64 = 20;

/// Whom a certificate names.
pub(super) enum Holder<'a> {
    Node(u64, &'a str),
    /// A role, and the path of the SPIFFE id.
    Client(Role, &'a str),
}

impl Holder<'_> {
    fn uri(&self, realm: &str) -> String {
        match *self {
            Self::Node(id, site) => format!("spiffe://{realm}/{}", node_identity(id, site)),
            Self::Client(_, identity) => format!("spiffe://{realm}/{identity}"),
        }
    }
}

/// Which existing certificates the built-in authority signs again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Renewal {
    Always,
    /// Those that name another holder or expire soon, so that a refused upgrade normally changes no Secret.
    IfDue,
}

pub(super) enum Issuer {
    BuiltIn {
        signer: Box<Signer>,
        /// The authority's certificate.
        own: String,
        trusted: String,
        renewal: Renewal,
    },
    CertManager(Value),
}

impl Issuer {
    /// Creates the built-in authority only for a cluster without members, which would not trust a new one.
    pub(super) async fn open(manager: &Manager, renewal: Renewal) -> Result<Self, Failure> {
        let Manager {
            api, release, record, ..
        } = manager;
        if let Some(issuer) = &release.issuer_ref {
            return Ok(Self::CertManager(issuer.clone()));
        }
        let name = release.object("ca");
        let secret = match Secret::read(api, &name).await? {
            Some(secret) => secret,
            None if record.bootstrapped || record.nodes.values().any(|node| node.admitted) => {
                return Err(Failure::local(format!(
                    "the Secret {name} does not exist. Create it from the cluster's authority: \
                     kubectl create secret tls {name} --cert ca.pem --key ca.key"
                )));
            }
            None => {
                output::note(&format!(
                    "creating the certificate authority in the Secret {name}"
                ));
                let (cert, key) = Signer::generate("Eunoe authority", AUTHORITY_VALIDITY)?;
                Secret::create(api, release, &name, &[(CERT, &cert), (KEY, &key)]).await?
            }
        };
        let cert = secret.file(CERT)?;
        let signer = Signer::from_pem(&record.realm, &cert, &secret.file(KEY)?);
        let signer = signer.map_err(|problem| Failure::io(&format!("use the Secret {name}"), &problem))?;
        signer.warn_if_outlived(Output::Text, NODE_VALIDITY);
        Ok(Self::BuiltIn {
            signer: Box::new(signer),
            own: cert.clone(),
            // While an authority is being replaced, nodes trust both.
            trusted: secret.file(CA).unwrap_or(cert),
            renewal,
        })
    }

    /// Returns whether the holder of a Secret would refuse the built-in authority's certificates.
    pub(super) fn is_foreign_to(&self, secret: &Secret) -> bool {
        match self {
            Self::BuiltIn { own, .. } => !secret.file(CA).is_ok_and(|trusted| contains(&trusted, own)),
            Self::CertManager(_) => false,
        }
    }

    /// Creates the Secret, or renews the certificate in `existing` for the same key.
    pub(super) async fn issue(
        &self,
        manager: &Manager,
        name: &str,
        existing: Option<Secret>,
        holder: Holder<'_>,
    ) -> Result<Secret, Failure> {
        let (signer, trusted, renewal) = match self {
            Self::BuiltIn {
                signer,
                trusted,
                renewal,
                ..
            } => (signer, trusted, *renewal),
            Self::CertManager(issuer) => return request(manager, issuer, name, &holder).await,
        };
        let is_kept = |secret: &Secret| {
            let is_trusted = secret.file(CA).is_ok_and(|ca| ca == *trusted);
            let uri = holder.uri(&manager.record.realm);
            renewal == Renewal::IfDue
                && is_trusted
                && secret.file(CERT).is_ok_and(|cert| is_current(&cert, &uri))
        };
        match existing {
            Some(secret) if is_kept(&secret) => Ok(secret),
            Some(mut secret) => {
                let cert = sign(signer, &secret.public_key()?, &holder)?;
                secret
                    .update(&manager.api, &[(CA, trusted), (CERT, &cert)])
                    .await?;
                Ok(secret)
            }
            None => {
                let key = generate_key()?;
                let cert = sign(signer, &key, &holder)?;
                let key = key.serialize_pem();
                Secret::create(
                    &manager.api,
                    &manager.release,
                    name,
                    &[(CA, trusted), (CERT, &cert), (KEY, &key)],
                )
                .await
            }
        }
    }
}

fn sign(signer: &Signer, key: &impl rcgen::PublicKeyData, holder: &Holder<'_>) -> Result<String, Failure> {
    match *holder {
        Holder::Node(id, site) => signer.sign_node(key, id, site, &[SERVER_NAME], NODE_VALIDITY),
        Holder::Client(role, identity) => signer.sign_client(key, role, identity, NODE_VALIDITY),
    }
}

fn is_current(cert: &str, uri: &str) -> bool {
    let check = || {
        let (_, pem) = parse_x509_pem(cert.as_bytes()).ok()?;
        let cert = pem.parse_x509().ok()?;
        let names = &cert.subject_alternative_name().ok()??.value.general_names;
        let days_left = cert.validity().time_to_expiration()?.whole_days();
        Some(days_left >= DAYS_LEFT_MIN && names.contains(&GeneralName::URI(uri)))
    };
    check().unwrap_or(false)
}

/// Creates or updates a cert-manager Certificate, and waits for its Secret.
async fn request(
    manager: &Manager,
    issuer: &Value,
    name: &str,
    holder: &Holder<'_>,
) -> Result<Secret, Failure> {
    let Manager {
        api, release, record, ..
    } = manager;
    let spec = certificate_spec(issuer, &record.realm, name, holder);
    let certificates = api.certificates();
    if certificates.get(name).await?.is_some() {
        let changes = json!({"metadata": {"annotations": pruning::annotations()}, "spec": spec});
        certificates.patch(name, &changes).await?;
    } else {
        let mut object = DynamicObject::new(name, &certificate_kind()).data(json!({"spec": spec}));
        object.metadata = release.metadata(name);
        certificates.create(&object).await?;
    }
    wait::until(release.step_timeout(), async || {
        let certificate = certificates.get(name).await?;
        let (generation, data) = certificate
            .map(|each| (each.metadata.generation, each.data))
            .unwrap_or_default();
        let conditions = data["status"]["conditions"].as_array();
        let ready = conditions
            .and_then(|all| all.iter().find(|each| each["type"] == "Ready"))
            .unwrap_or(&Value::Null);
        if ready["status"] == "True" && ready["observedGeneration"].as_i64() == generation {
            return Secret::require(api, name).await.map(Poll::Done);
        }
        let why = ready["message"].as_str().unwrap_or("no status");
        Ok(Poll::Waiting(format!(
            "cert-manager has not issued {name}: {why}"
        )))
    })
    .await
}

fn certificate_spec(issuer: &Value, realm: &str, name: &str, holder: &Holder<'_>) -> Value {
    let (hosts, usages): (&[&str], &[&str]) = match holder {
        Holder::Node(..) => (
            &[SERVER_NAME],
            &["digital signature", "server auth", "client auth"],
        ),
        Holder::Client(..) => (&[], &["digital signature", "client auth"]),
    };
    json!({
        "secretName": name,
        "issuerRef": issuer,
        "commonName": "eunoe",
        "uris": [holder.uri(realm)],
        "dnsNames": hosts,
        "usages": usages,
        "duration": "720h",
        "renewBefore": "480h",
        // Peers pin a node's key, so only an announced change may replace it.
        "privateKey": {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Never"},
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use eunoe_cli_common::certificates::Validity;

    #[test]
    fn a_certificate_is_due_if_it_expires_soon_or_names_another_holder() {
        let (cert, key) = Signer::generate("test", AUTHORITY_VALIDITY).unwrap();
        let signer = Signer::from_pem("realm", &cert, &key).unwrap();
        let signed = |days_after| {
            let validity = Validity {
                hours_before: 1,
                days_after,
            };
            signer
                .sign_node(&generate_key().unwrap(), 1, "de/fra/fra1", &[], validity)
                .unwrap()
        };
        let uri = |site| Holder::Node(1, site).uri("realm");
        assert!(is_current(&signed(30), &uri("de/fra/fra1")));
        assert!(!is_current(&signed(19), &uri("de/fra/fra1")));
        assert!(!is_current(&signed(30), &uri("nl/ams/ams1")));
        assert!(!is_current("no certificate", &uri("de/fra/fra1")));
    }
}
