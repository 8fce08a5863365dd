//! Checks what a stopped node keeps beside its log and its states: whose data it is, what it signs with, and its vault. It
//! changes nothing and shows no secret.

use std::path::{Path, PathBuf};
use std::{fs, io};

use eunoe_crypto::SecretKey;
use eunoe_node::config::{Config, VaultConfig};
use eunoe_node::custody::vaults;
use eunoe_node::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_store::fsck::{self, Condition, Finding};
use eunoe_types::Fault;
use eunoe_vault::{FileVault, VaultCheck, check_catalog};

use crate::data_files::{self, IDENTITY_FILE, REMOVED_FILE, SIGNING_FILE};

/// Checks all files of a stopped node. A fault means that the check itself was not possible.
pub fn check_files(config: &Config) -> Result<Vec<Finding>, Fault> {
    let root = &config.data_dir;
    let mut findings = vec![identity(config), signing_keys(&root.join(SIGNING_FILE))];
    findings.extend(vault(config));
    findings.extend(fsck::check_log(&root.join(LOG_DIR))?);
    findings.extend(fsck::check_states(&root.join(STATE_DIR))?);
    Ok(findings)
}

fn found(path: &Path, condition: Condition, detail: impl Into<String>) -> Finding {
    Finding {
        path: path.to_owned(),
        condition,
        detail: detail.into(),
    }
}

fn identity(config: &Config) -> Finding {
    let removed = config.data_dir.join(REMOVED_FILE);
    if removed.exists() {
        let detail = "the cluster removed this node for good: it does not start again";
        return found(&removed, Condition::Sound, detail);
    }
    let path = config.data_dir.join(IDENTITY_FILE);
    let (condition, detail) = match fs::read(&path) {
        Ok(line) if line == data_files::identity_line(config).as_bytes() => {
            (Condition::Sound, format!("node {}", config.node_id))
        }
        Ok(_) => {
            let detail =
                "it names another node, realm or number of groups than the configuration, or is damaged";
            (Condition::Damaged, detail.to_owned())
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let detail = "there is none: the node never finished its first start, or its identity is lost";
            (Condition::Damaged, detail.to_owned())
        }
        Err(error) => (Condition::Damaged, error.to_string()),
    };
    found(&path, condition, detail)
}

fn signing_keys(path: &Path) -> Finding {
    // Its length is all that is looked at: any 32 bytes are a key.
    let (condition, detail) = match fs::metadata(path) {
        Ok(file) if file.len() == SecretKey::BYTES as u64 => {
            (Condition::Sound, "the node's signing keys".to_owned())
        }
        Ok(file) => (
            Condition::Damaged,
            format!("it has {} bytes and not {}", file.len(), SecretKey::BYTES),
        ),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let detail = "there is none: the next start makes new keys, and the log says so";
            (Condition::Repairable, detail.to_owned())
        }
        Err(error) => (Condition::Damaged, error.to_string()),
    };
    found(path, condition, detail)
}

/// One finding for each flaw, or one that says what is there.
fn vault(config: &Config) -> Vec<Finding> {
    let path: PathBuf = config.data_dir.join(vaults::file_of(&config.vault));
    let (checked, keys) = match config.vault {
        VaultConfig::File => (FileVault::check(&path), ""),
        VaultConfig::Pkcs11(_) | VaultConfig::Transit(..) => (
            check_catalog(&path),
            "; their keys are elsewhere, and were not asked for",
        ),
    };
    match checked {
        Err(error) => {
            let causes =
                std::error::Error::source(&error).map_or_else(String::new, |cause| format!(": {cause}"));
            vec![found(&path, Condition::Damaged, format!("{error}{causes}"))]
        }
        Ok(VaultCheck { held, flaws }) if flaws.is_empty() => {
            vec![found(
                &path,
                Condition::Sound,
                format!("{held} shares of roots{keys}"),
            )]
        }
        Ok(VaultCheck { flaws, .. }) => {
            let finding = flaws.into_iter().map(|flaw| {
                let condition = if flaw.is_repairable {
                    Condition::Repairable
                } else {
                    Condition::Damaged
                };
                found(
                    &path,
                    condition,
                    format!("at byte {}: {}", flaw.offset, flaw.what),
                )
            });
            finding.collect()
        }
    }
}
