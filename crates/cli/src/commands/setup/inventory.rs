//! `setup.toml`: the identities that the authority has certified. It contains no secret.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::Signer;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};

use serde::{Deserialize, Serialize};

use super::args::{IssuerSettings, Scope};
use super::replacement;

const FILE: &str = "setup.toml";

/// The contents of `setup.toml`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Inventory {
    pub(super) realm: String,
    pub(super) policy: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) data_groups: Option<u32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) recommended: bool,
    /// The `[backup]` table of new nodes.
    pub(super) backup: Option<toml::Table>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) no_backup: bool,
    pub(super) config_dir: String,
    pub(super) data_dir: String,
    /// The highest node id so far, including forgotten nodes. Ids are never reused.
    pub(super) last_id: u32,
    pub(super) nodes: Vec<Node>,
    pub(super) clients: BTreeMap<String, Client>,
    /// The roles that the authority may certify, unless it may certify all.
    pub(super) ca_roles: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) grants: BTreeMap<String, Source>,
}

/// A further source of credentials.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) enum Source {
    /// An issuer, with its key set unless nodes fetch that.
    #[serde(rename = "issuer")]
    Issuer {
        settings: Box<IssuerSettings>,
        jwks: Option<String>,
    },
    /// An authority of clients, with its certificates.
    #[serde(rename = "authority")]
    Authority { settings: Scope, ca: String },
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Node {
    pub(crate) id: u64,
    pub(super) site: String,
    pub(crate) client: String,
    pub(crate) peer: String,
    pub(super) admin: String,
    pub(super) spki_sha256: String,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Client {
    pub(super) role: String,
    /// The path of its SPIFFE id.
    pub(super) identity: String,
    pub(super) spki_sha256: String,
}

impl Inventory {
    /// Opens and [locks](lock) a setup directory, with the authority that currently issues its certificates.
    pub(super) fn open(dir: &Path) -> Result<(Self, Signer, File), Failure> {
        let (inventory, lock) = Self::open_without_authority(dir)?;
        let signer = replacement::signer(dir, &inventory.realm)?;
        Ok((inventory, signer, lock))
    }

    /// Like [`open`](Self::open), for a command that signs nothing and must work if `ca.key` is lost.
    pub(super) fn open_without_authority(dir: &Path) -> Result<(Self, File), Failure> {
        if !Self::is_in(dir) {
            let dir = dir.display();
            return Err(Failure::usage(format!(
                "{dir} has no {FILE}: give the directory that `eunoe setup cluster` created"
            )));
        }
        let lock = lock(dir)?;
        Ok((Self::read(dir)?, lock))
    }

    pub(super) fn is_in(dir: &Path) -> bool {
        dir.join(FILE).is_file()
    }

    pub(super) fn read(dir: &Path) -> Result<Self, Failure> {
        files::read_toml(&dir.join(FILE))
    }

    pub(super) fn write(&self, dir: &Path) -> Result<(), Failure> {
        let path = dir.join(FILE);
        let text = toml::to_string(self).map_err(|error| Failure::file("write", &path, &error))?;
        files::write(&path, &text, Access::Public)
    }

    /// Writes the inventory, or else removes the directory that was just created for a new entry.
    pub(super) fn write_or_remove(&self, dir: &Path, created: &Path) -> Result<(), Failure> {
        self.write(dir).inspect_err(|_| {
            // The first error is the one to report.
            let _ = files::remove_dir(created);
        })
    }
}

/// Keeps other commands out until the returned file is dropped, so that two of them cannot assign the same id
/// or sign with different authorities.
pub(super) fn lock(dir: &Path) -> Result<File, Failure> {
    let lock = File::open(dir).map_err(|error| Failure::file("open", dir, &error))?;
    lock.lock().map_err(|error| Failure::file("lock", dir, &error))?;
    Ok(lock)
}

pub(super) fn node_dir(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("node-{id}"))
}

pub(super) fn client_dir(dir: &Path, name: &str) -> PathBuf {
    dir.join("clients").join(name)
}
