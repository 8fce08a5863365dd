//! The certificate authority of a development cluster. It issues one certificate per node and one per role.
//! Not for production: its key is stored next to the data.

use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{CA_CERT, Signer, Validity, create_key, pin};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_types::Role;

/// The certificates are never renewed, and must survive a wrong clock.
const VALIDITY: Validity = Validity {
    hours_before: 2 * 365 * 24,
    days_after: 3_650,
};

/// Signs the certificates of one cluster.
pub(super) struct Authority {
    dir: PathBuf,
    signer: Signer,
}

impl Authority {
    /// Creates an authority and issues a certificate for each role.
    pub(super) fn create(dir: &Path, realm: &str) -> Result<Self, Failure> {
        files::create_dir(dir)?;
        let authority = Self {
            dir: dir.to_owned(),
            signer: Signer::create(dir, realm, "Eunoe development CA", VALIDITY)?,
        };
        for role in Role::ALL {
            authority.issue_role(role)?;
        }
        Ok(authority)
    }

    /// Opens the authority that was created in `dir`.
    pub(super) fn open(dir: &Path, realm: &str) -> Result<Self, Failure> {
        Ok(Self {
            dir: dir.to_owned(),
            signer: Signer::open(dir, realm)?,
        })
    }

    /// Issues the certificates of roles that did not exist when the authority in `dir` was created.
    pub(super) fn issue_missing_roles(dir: &Path, realm: &str) -> Result<(), Failure> {
        for role in Role::ALL {
            if !dir.join(cert_name(role.name())).exists() {
                Self::open(dir, realm)?.issue_role(role)?;
            }
        }
        Ok(())
    }

    /// Writes the certificate and key for a node at `site`. Returns the SHA-256 of its public key (SPKI) in
    /// hex.
    pub(super) fn issue_node(&self, id: u64, site: &str) -> Result<String, Failure> {
        let name = format!("node-{id}");
        let key = create_key(&self.dir.join(key_name(&name)))?;
        let hosts = ["localhost", "127.0.0.1"];
        let cert = self.signer.sign_node(&key, id, site, &hosts, VALIDITY)?;
        files::write(&self.dir.join(cert_name(&name)), &cert, Access::Public)?;
        Ok(pin(&key))
    }

    fn issue_role(&self, role: Role) -> Result<(), Failure> {
        let key = create_key(&self.dir.join(key_name(role.name())))?;
        let identity = format!("tenant/*/role/{role}");
        let cert = self.signer.sign_client(&key, role, &identity, VALIDITY)?;
        files::write(&self.dir.join(cert_name(role.name())), &cert, Access::Public)
    }
}

/// Returns the file name of the CA certificate.
pub(super) fn ca_name() -> &'static str {
    CA_CERT
}

/// Returns the certificate file name for a node (`node-1`) or a role.
pub(super) fn cert_name(name: &str) -> String {
    format!("{name}.pem")
}

/// Returns the private key file name for a node (`node-1`) or a role.
pub(super) fn key_name(name: &str) -> String {
    format!("{name}.key")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use sha2::{Digest as _, Sha256};
    use x509_parser::extensions::GeneralName;
    use x509_parser::pem::parse_x509_pem;

    use super::*;
    use eunoe_cli_common::encoding::hex;

    fn pem_of(dir: &Path, name: &str) -> x509_parser::pem::Pem {
        let text = std::fs::read(dir.join(cert_name(name))).unwrap();
        parse_x509_pem(&text).unwrap().1
    }

    #[test]
    fn a_node_certificate_has_its_name_address_uri_and_key() {
        let dir = tempfile::tempdir().unwrap();
        let realm = "ab".repeat(16);
        Authority::create(dir.path(), &realm).unwrap();
        let pin = Authority::open(dir.path(), &realm)
            .unwrap()
            .issue_node(2, "de/fra/fra1")
            .unwrap();
        let node = pem_of(dir.path(), "node-2");
        let ca = pem_of(dir.path(), "ca");
        let node = node.parse_x509().unwrap();
        let ca = ca.parse_x509().unwrap();
        assert!(ca.is_ca());
        assert_eq!(node.issuer(), ca.subject());
        assert_eq!(hex(&Sha256::digest(node.public_key().raw)), pin);
        let names = node.subject_alternative_name().unwrap().unwrap();
        let uri = format!("spiffe://{realm}/site/de/fra/fra1/node/2");
        assert_eq!(
            names.value.general_names,
            [
                GeneralName::DNSName("localhost"),
                GeneralName::IPAddress(&[127, 0, 0, 1]),
                GeneralName::URI(&uri)
            ]
        );
        let usage = node.extended_key_usage().unwrap().unwrap().value;
        assert!(usage.server_auth && usage.client_auth);
    }

    #[test]
    fn each_role_has_a_certificate_for_clients_only() {
        let dir = tempfile::tempdir().unwrap();
        Authority::create(dir.path(), "00").unwrap();
        for role in [
            "platform",
            "agent",
            "subject",
            "dpo",
            "auditor",
            "operator",
            "recipient",
        ] {
            let pem = pem_of(dir.path(), role);
            let cert = pem.parse_x509().unwrap();
            let uri = format!("spiffe://00/tenant/*/role/{role}");
            let names = cert.subject_alternative_name().unwrap().unwrap();
            assert_eq!(names.value.general_names, [GeneralName::URI(&uri)]);
            let usage = cert.extended_key_usage().unwrap().unwrap().value;
            assert!(usage.client_auth && !usage.server_auth);
            assert!(!cert.is_ca());
        }
    }

    #[test]
    fn keys_are_for_their_owner_only() {
        let dir = tempfile::tempdir().unwrap();
        Authority::create(dir.path(), "00").unwrap();
        let mode = |name: &str| {
            let metadata = std::fs::metadata(dir.path().join(name)).unwrap();
            metadata.permissions().mode() & 0o777
        };
        assert_eq!(mode("ca.key"), 0o600);
        assert_eq!(mode("platform.key"), 0o600);
    }
}
