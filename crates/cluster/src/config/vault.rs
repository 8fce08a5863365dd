//! `[vault]`: where shares of the root are stored.

use std::path::{Path, PathBuf};

use eunoe_core::placement::Site;
use eunoe_types::NodeId;
use eunoe_vault::{Pkcs11Options, TransitAddress, TransitAddressError, TransitOptions};
use serde::Deserialize;

use super::{ConfigError, is_text, read_text, require};

/// Maximum length in bytes of a PKCS#11 token label.
const LABEL_BYTES_MAX: usize = 32;
/// Ten years.
const RETENTION_DAYS_MAX: u32 = 3_660;

/// Where shares of the root are stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum VaultConfig {
    /// In a file in the data directory.
    #[default]
    File,
    /// Under keys of a PKCS#11 token.
    Pkcs11(Pkcs11Options),
    /// Under keys of an OpenBao or Vault server, with its site if it is not on this machine.
    Transit(TransitOptions, Option<Site>),
}

impl VaultConfig {
    /// Reads the `[vault]` table of a file for a node, and ignores the rest.
    pub fn load(path: &Path, node: NodeId) -> Result<Self, ConfigError> {
        #[derive(Deserialize)]
        struct WithVault {
            vault: VaultFile,
        }
        let text = read_text(path)?;
        let file: WithVault = toml::from_str(&text).map_err(|error| ConfigError::syntax(&text, &error))?;
        file.vault.read(node.0)
    }

    /// The same server or token and the same credentials, for the keys of another node.
    pub fn for_node(&self, node: NodeId) -> Self {
        let mut other = self.clone();
        if let Self::Transit(options, _) = &mut other {
            options.node = node.0;
        }
        other
    }

    /// A warning about a valid setting that may prevent destruction.
    pub fn warning(&self) -> Option<&'static str> {
        let Self::Transit(options, _) = self else {
            return None;
        };
        options.retention_days.is_none().then_some(
            "vault.retention_days is not set, so this node's shares do not count as destroyed unless \
             the key server stores nothing on disk; set it to the time for which the server retains a \
             deleted key",
        )
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct VaultFile {
    /// `file` (in the data directory), `pkcs11` (a PKCS#11 token) or `transit` (an OpenBao or Vault server).
    /// Default: `"file"`.
    kind: Option<String>,
    // For `pkcs11`.
    /// Required for `pkcs11`: the absolute path of the PKCS#11 library.
    module: Option<PathBuf>,
    /// Required for `pkcs11`: the token's label, 1 to 32 bytes.
    token_label: Option<String>,
    /// Required for `pkcs11`: the absolute path of a file with the PIN.
    pin_file: Option<PathBuf>,
    // For `transit`.
    /// Required for `transit`: the server's URL. It must be HTTPS unless the server is on this machine.
    address: Option<String>,
    /// For `transit`: the mount path of the transit engine.
    mount: Option<String>,
    /// Required for `transit` over HTTPS: the absolute path of a PEM file with the server's certificate
    /// authority.
    ca_file: Option<PathBuf>,
    /// Required for `transit`: the absolute path of a file with the server's access token.
    token_file: Option<PathBuf>,
    /// For `transit`: the number of days for which the server's operator retains copies of a deleted key, 0
    /// to 3,660. Until then, a share does not count as destroyed. 0 is wrong for a server with
    /// integrated storage or backups. If this key is not set, the period is unknown and no share counts as
    /// destroyed, unless the server stores nothing on disk.
    retention_days: Option<u32>,
    /// Required for `transit` over HTTPS: the server's location.
    site: Option<String>,
}

impl VaultFile {
    /// Validates the settings for the node with id `node`, without opening anything.
    pub(super) fn read(mut self, node: u64) -> Result<VaultConfig, ConfigError> {
        let kind = self.kind.take();
        let config = match kind.as_deref() {
            None | Some("file") => VaultConfig::File,
            Some("pkcs11") => VaultConfig::Pkcs11(self.pkcs11()?),
            Some("transit") => {
                let options = self.transit(node)?;
                let site = self.site_of(&options.address)?;
                VaultConfig::Transit(options, site)
            }
            Some(_) => {
                return Err(ConfigError::field(
                    "vault.kind",
                    "must be file, pkcs11 or transit",
                ));
            }
        };
        // A field of another kind suggests that the operator meant that kind.
        self.reject_unused_fields()?;
        Ok(config)
    }

    fn pkcs11(&mut self) -> Result<Pkcs11Options, ConfigError> {
        let token = needed(self.token_label.take(), "vault.token_label")?;
        require(
            is_text(&token) && token.len() <= LABEL_BYTES_MAX,
            "vault.token_label",
            "must be 1 to 32 bytes of text",
        )?;
        Ok(Pkcs11Options {
            module: absolute(self.module.take(), "vault.module")?,
            token,
            pin_file: absolute(self.pin_file.take(), "vault.pin_file")?,
        })
    }

    fn transit(&mut self, node: u64) -> Result<TransitOptions, ConfigError> {
        let address = needed(self.address.take(), "vault.address")?;
        let mount = self.mount.take();
        let mount = mount.as_deref().unwrap_or("transit");
        let address = TransitAddress::new(&address, mount).map_err(|error| match error {
            TransitAddressError::Address(problem) => ConfigError::field("vault.address", problem),
            TransitAddressError::Mount(problem) => ConfigError::field("vault.mount", problem),
        })?;
        let ca_file = match self.ca_file.take() {
            None if !address.is_https() => None,
            ca_file => Some(absolute(ca_file, "vault.ca_file")?),
        };
        let retention_days = self.retention_days.take();
        require(
            retention_days.is_none_or(|days| days <= RETENTION_DAYS_MAX),
            "vault.retention_days",
            "must be 0 to 3660",
        )?;
        Ok(TransitOptions {
            address,
            ca_file,
            token_file: absolute(self.token_file.take(), "vault.token_file")?,
            node,
            retention_days,
        })
    }

    fn site_of(&mut self, server: &TransitAddress) -> Result<Option<Site>, ConfigError> {
        const FIELD: &str = "vault.site";
        match self.site.take() {
            // Plain HTTP is allowed only on this machine, so no site is needed.
            None if !server.is_https() => Ok(None),
            site => Ok(Some(super::file::site(&needed(site, FIELD)?, FIELD)?)),
        }
    }

    fn reject_unused_fields(&self) -> Result<(), ConfigError> {
        let unused = [
            ("vault.module", self.module.is_some()),
            ("vault.token_label", self.token_label.is_some()),
            ("vault.pin_file", self.pin_file.is_some()),
            ("vault.address", self.address.is_some()),
            ("vault.mount", self.mount.is_some()),
            ("vault.ca_file", self.ca_file.is_some()),
            ("vault.token_file", self.token_file.is_some()),
            ("vault.retention_days", self.retention_days.is_some()),
            ("vault.site", self.site.is_some()),
        ];
        unused
            .into_iter()
            .try_for_each(|(field, is_set)| require(!is_set, field, "belongs to another kind of vault"))
    }
}

fn needed<T>(value: Option<T>, field: &str) -> Result<T, ConfigError> {
    value.ok_or_else(|| ConfigError::field(field, "is needed for this kind of vault"))
}

fn absolute(path: Option<PathBuf>, field: &str) -> Result<PathBuf, ConfigError> {
    let path = needed(path, field)?;
    require(path.is_absolute(), field, "must be an absolute path")?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PKCS11: &str = r#"
kind = "pkcs11"
module = "/usr/lib/softhsm/libsofthsm2.so"
token_label = "eunoe"
pin_file = "/etc/eunoe/pin"
"#;
    const TRANSIT: &str = r#"
kind = "transit"
address = "https://bao.example:8200"
ca_file = "/etc/eunoe/bao.pem"
token_file = "/run/eunoe/token"
site = "fr/par/par1"
"#;

    fn read(text: &str) -> Result<VaultConfig, String> {
        let file: VaultFile = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        file.read(7).map_err(|error| error.to_string())
    }

    #[test]
    fn each_kind_is_parsed() {
        assert_eq!(read(""), Ok(VaultConfig::File));
        assert_eq!(read("kind = \"file\""), Ok(VaultConfig::File));
        assert_eq!(
            read(PKCS11),
            Ok(VaultConfig::Pkcs11(Pkcs11Options {
                module: "/usr/lib/softhsm/libsofthsm2.so".into(),
                token: "eunoe".into(),
                pin_file: "/etc/eunoe/pin".into(),
            }))
        );
        let options = TransitOptions {
            address: TransitAddress::new("https://bao.example:8200", "transit").expect("an address"),
            ca_file: Some("/etc/eunoe/bao.pem".into()),
            token_file: "/run/eunoe/token".into(),
            node: 7,
            retention_days: None,
        };
        let site = Site::parse("fr/par/par1").expect("a site");
        assert_eq!(
            read(TRANSIT),
            Ok(VaultConfig::Transit(options.clone(), Some(site)))
        );
        let local = TransitOptions {
            address: TransitAddress::new("http://127.0.0.1:8200", "ns/t").expect("an address"),
            ca_file: None,
            retention_days: Some(30),
            ..options
        };
        let text = "kind = \"transit\"\naddress = \"http://127.0.0.1:8200\"\nmount = \"ns/t\"\n\
            token_file = \"/run/eunoe/token\"\nretention_days = 30";
        assert_eq!(read(text), Ok(VaultConfig::Transit(local, None)));
    }

    #[test]
    fn an_absent_retention_is_warned_about() {
        let warning = |line: &str| read(&format!("{TRANSIT}{line}")).expect("valid").warning();
        assert!(warning("").is_some_and(|text| text.contains("is not set")));
        assert_eq!(warning("retention_days = 1"), None);
    }

    #[test]
    fn an_error_names_the_field() {
        let needed = "is needed for this kind of vault";
        for (text, from, to, expected) in [
            (
                "",
                "",
                "kind = \"tpm\"",
                "vault.kind must be file, pkcs11 or transit",
            ),
            (
                "",
                "",
                "kind = \"file\"\npin_file = \"/pin\"",
                "vault.pin_file belongs to another kind of vault",
            ),
            (
                "",
                "",
                "mount = \"transit\"",
                "vault.mount belongs to another kind of vault",
            ),
            (PKCS11, "module", "#", &format!("vault.module {needed}")),
            (PKCS11, "token_label", "#", &format!("vault.token_label {needed}")),
            (PKCS11, "pin_file", "#", &format!("vault.pin_file {needed}")),
            (
                PKCS11,
                "\"eunoe\"",
                "\"\"",
                "vault.token_label must be 1 to 32 bytes of text",
            ),
            (
                PKCS11,
                "\"/etc/eunoe/pin\"",
                "\"pin\"",
                "vault.pin_file must be an absolute path",
            ),
            (
                PKCS11,
                "kind",
                "retention_days = 1\nkind",
                "vault.retention_days belongs to another kind of vault",
            ),
            (TRANSIT, "address", "#", &format!("vault.address {needed}")),
            (TRANSIT, "ca_file", "#", &format!("vault.ca_file {needed}")),
            (TRANSIT, "token_file", "#", &format!("vault.token_file {needed}")),
            (TRANSIT, "site", "#", &format!("vault.site {needed}")),
            (
                TRANSIT,
                "https",
                "http",
                "vault.address must be https unless the host is loopback",
            ),
            (
                TRANSIT,
                "kind",
                "mount = \"/\"\nkind",
                "vault.mount must consist of names made of letters, digits, - and _, separated by a single /",
            ),
            (
                TRANSIT,
                "kind",
                "retention_days = 3661\nkind",
                "vault.retention_days must be 0 to 3660",
            ),
        ] {
            let changed = text.replacen(from, to, 1);
            assert_ne!(changed, text, "{from}");
            assert_eq!(read(&changed), Err(expected.to_owned()), "{changed}");
        }
        let unknown = read("kind = \"pkcs11\"\npin = \"1234\"").expect_err("the PIN must be in a file");
        assert!(unknown.starts_with("unknown field `pin`"), "{unknown}");
    }
}
