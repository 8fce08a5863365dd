//! Checks a stopped node's files in addition to its Raft log and states: its identity, its signing keys and
//! its vault. Changes nothing and prints no secrets.

use std::path::{Path, PathBuf};
use std::{fs, io};

use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_cluster::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_cluster::vaults;
use eunoe_crypto::SecretKey;
use eunoe_store::fsck::{self, Condition, Finding};
use eunoe_types::Fault;
use eunoe_vault::{FileVault, VaultCheck, check_catalog};

use crate::data_files::{self, IDENTITY_FILE, REMOVED_FILE, ROLLBACKS_FILE, SIGNING_FILE};

/// Checks all files of a stopped node. A fault means that the check itself could not run.
pub fn check_files(config: &Config) -> Result<Vec<Finding>, Fault> {
    let root = &config.data_dir;
    let mut findings = vec![identity(config), signing_keys(&root.join(SIGNING_FILE))];
    findings.extend(vault(config));
    findings.extend(fsck::check_log(&root.join(LOG_DIR))?);
    findings.extend(fsck::check_states(&root.join(STATE_DIR))?);
    Ok(findings)
}

fn new_finding(path: &Path, condition: Condition, detail: impl Into<String>) -> Finding {
    Finding {
        path: path.to_owned(),
        condition,
        detail: detail.into(),
    }
}

fn identity(config: &Config) -> Finding {
    let rollbacks = config.data_dir.join(ROLLBACKS_FILE);
    match data_files::rollbacks(config) {
        Err(fault) => return new_finding(&rollbacks, Condition::Damaged, fault.to_string()),
        Ok(known) if known.is_quarantined(config.node_id) => {
            let detail = "this node is quarantined, because its disk lost acknowledged entries";
            return new_finding(&rollbacks, Condition::Damaged, detail);
        }
        Ok(_) => {}
    }
    let removed = config.data_dir.join(REMOVED_FILE);
    if removed.exists() {
        let detail = "the cluster permanently removed this node; it will not start again";
        return new_finding(&removed, Condition::Sound, detail);
    }
    let path = config.data_dir.join(IDENTITY_FILE);
    let (condition, detail) = match fs::read(&path) {
        Ok(line) if line == data_files::identity_line(config).as_bytes() => {
            (Condition::Sound, format!("node {}", config.node_id))
        }
        Ok(_) => {
            let detail =
                "it names a different node, realm or number of groups than the configuration, or is damaged";
            (Condition::Damaged, detail.to_owned())
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let detail = "missing: the node never finished its first start, or its identity is lost";
            (Condition::Damaged, detail.to_owned())
        }
        Err(error) => (Condition::Damaged, error.to_string()),
    };
    new_finding(&path, condition, detail)
}

fn signing_keys(path: &Path) -> Finding {
    // Only the length is checked: any 32 bytes are a valid key.
    let (condition, detail) = match fs::metadata(path) {
        Ok(file) if file.len() == SecretKey::BYTES as u64 => {
            (Condition::Sound, "the node's signing keys".to_owned())
        }
        Ok(file) => (
            Condition::Damaged,
            format!("it has {} bytes instead of {}", file.len(), SecretKey::BYTES),
        ),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let detail = "missing: the next start generates new keys, which the transparency log records";
            (Condition::Repairable, detail.to_owned())
        }
        Err(error) => (Condition::Damaged, error.to_string()),
    };
    new_finding(path, condition, detail)
}

/// Returns one finding per flaw, or a summary of the contents if there is none.
fn vault(config: &Config) -> Vec<Finding> {
    let path: PathBuf = config.data_dir.join(vaults::file_of(&config.vault));
    let (checked, keys) = match config.vault {
        VaultConfig::File => (FileVault::check(&path), ""),
        VaultConfig::Pkcs11(_) | VaultConfig::Transit(..) => (
            check_catalog(&path),
            "; their keys are stored externally and were not checked",
        ),
    };
    match checked {
        Err(error) => {
            let causes =
                std::error::Error::source(&error).map_or_else(String::new, |cause| format!(": {cause}"));
            vec![new_finding(&path, Condition::Damaged, format!("{error}{causes}"))]
        }
        Ok(VaultCheck { held, flaws }) if flaws.is_empty() => {
            vec![new_finding(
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
                new_finding(
                    &path,
                    condition,
                    format!("at byte {}: {}", flaw.offset, flaw.what),
                )
            });
            finding.collect()
        }
    }
}
