//! The small files of a data directory: its identity, the signing seed, the last cosigned checkpoint, the
//! known rollbacks and the removal marker.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use eunoe_cluster::config::Config;
use eunoe_cluster::env::SystemEntropy;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::SigningParts;
use eunoe_cluster::signing::cosigned::{LastCosigned, NEVER_COSIGNED};
use eunoe_crypto::{SecretBytes, SecretKey};
use eunoe_node::quarantine::{RollbackFile, Rollbacks};
use eunoe_types::Fault;

/// The file with the seed of the node's signing keys.
pub(crate) const SIGNING_FILE: &str = "signing.key";
/// The marker file of a node that was removed from its cluster.
pub(crate) const REMOVED_FILE: &str = "removed";
/// The file with what the node knows of rolled-back nodes.
pub(crate) const ROLLBACKS_FILE: &str = "rollbacks";
/// The file with the last transparency log checkpoint that the node cosigned.
const COSIGNED_FILE: &str = "cosigned";
/// The file that identifies the node that owns the data.
pub(crate) const IDENTITY_FILE: &str = "node";

/// Returns the content of the identity file.
pub(crate) fn identity_line(config: &Config) -> String {
    format!(
        "eunoe node 1: node {} of realm {} with {} data groups\n",
        config.node_id, config.realm, config.data_groups
    )
}

/// Returns whether the data directory belongs to this node; false if it has no owner yet.
pub(crate) fn is_owned(config: &Config) -> Result<bool, NodeError> {
    match fs::read_to_string(config.data_dir.join(IDENTITY_FILE)) {
        Ok(found) if found == identity_line(config) => Ok(true),
        Ok(_) => Err(NodeError::ForeignData(config.data_dir.clone())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(Fault::io("read the node's identity", error).into()),
    }
}

/// Rejects a data directory that does not belong to this node.
pub(crate) fn check_identity(config: &Config) -> Result<(), NodeError> {
    match is_owned(config)? {
        true => Ok(()),
        false => Err(NodeError::ForeignData(config.data_dir.clone())),
    }
}

/// Records the node's first run, which binds its id to its data directory.
pub(crate) fn mark_first_run(config: &Config) -> Result<(), Fault> {
    let path = config.data_dir.join(IDENTITY_FILE);
    let written = write_durably(&path, identity_line(config).as_bytes());
    written.map_err(|error| Fault::io("write the node's identity", error))
}

/// Records that the node was permanently removed, so that it does not start on this directory again.
pub(crate) fn mark_removed(data_dir: &Path) -> Result<(), Fault> {
    let content = b"This node was permanently removed from its cluster.\n";
    let written = write_durably(&data_dir.join(REMOVED_FILE), content);
    written.map_err(|error| Fault::io("record that the node was removed", error))
}

/// Writes a file atomically and durably, readable only by its owner.
pub(crate) fn write_durably(path: &Path, content: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut options = fs::OpenOptions::new();
    let mut file = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&temporary)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    let parent = path.parent().unwrap_or(Path::new("."));
    fs::File::open(parent)?.sync_all()
}

/// Stores a node's last cosigned checkpoint in a file.
struct CosignedFile(PathBuf);

impl LastCosigned for CosignedFile {
    fn read(&self) -> Result<Vec<u8>, Fault> {
        match fs::read(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(|error| Fault::io("read the node's last cosigned checkpoint", error)),
        }
    }

    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault> {
        let written = write_durably(&self.0, checkpoint);
        written.map_err(|error| Fault::io("write the node's last cosigned checkpoint", error))
    }
}

/// Stores the known rollbacks in a data directory.
struct RollbacksIn(PathBuf);

impl RollbackFile for RollbacksIn {
    fn read(&self) -> Result<Option<Vec<u8>>, Fault> {
        match fs::read(self.0.join(ROLLBACKS_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read
                .map(Some)
                .map_err(|error| Fault::io("read the known rollbacks", error)),
        }
    }

    fn replace(&self, content: &[u8], is_quarantined: bool) -> Result<(), Fault> {
        let written = write_durably(&self.0.join(ROLLBACKS_FILE), content);
        written.map_err(|error| Fault::io("write the known rollbacks", error))?;
        match is_quarantined {
            true => mark_removed(&self.0),
            false => Ok(()),
        }
    }
}

/// Loads what a node knows of rolled-back nodes.
pub(crate) fn rollbacks(config: &Config) -> Result<Rollbacks, Fault> {
    Rollbacks::open(config.node_id, Box::new(RollbacksIn(config.data_dir.clone())))
}

/// Loads a node's signing keys and its last cosigned checkpoint.
pub(crate) fn signing(data_dir: &Path) -> Result<SigningParts, NodeError> {
    let cosigned = CosignedFile(data_dir.join(COSIGNED_FILE));
    let seed = seed(&data_dir.join(SIGNING_FILE), &cosigned)?;
    Ok(SigningParts::new(seed.expose(), Box::new(cosigned)))
}

/// Loads the seed of a node's signing keys, generating it on the first start. A truncated file is a fault:
/// with different keys, auditors would see a different node.
fn seed(path: &Path, cosigned: &CosignedFile) -> Result<SecretBytes, NodeError> {
    let material = match fs::read(path) {
        Ok(bytes) => SecretBytes::new(bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let new = SecretKey::generate(&mut SystemEntropy).map_err(|_| NodeError::Entropy)?;
            // Write this before the keys: a node with keys but without this file appears to have forgotten
            // what it signed.
            cosigned.replace(NEVER_COSIGNED)?;
            let written = write_durably(path, new.expose());
            written.map_err(|error| Fault::io("write the node's signing keys", error))?;
            SecretBytes::from(&new.expose()[..])
        }
        Err(error) => return Err(Fault::io("read the node's signing keys", error).into()),
    };
    if material.len() != SecretKey::BYTES {
        return Err(Fault::broken("the node's signing key file has the wrong length").into());
    }
    Ok(material)
}

pub(crate) fn create_dir(path: &Path) -> Result<(), Fault> {
    use std::os::unix::fs::DirBuilderExt as _;
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(|error| Fault::io(format!("create {}", path.display()), error))
}
