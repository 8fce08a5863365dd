//! Command-line arguments.

use std::path::PathBuf;

use clap::Parser;

use crate::{AttackError, DecryptedKeys, Dump, Evidence, KeyBackends, MemoryKeys, Report, Stage};

/// The default limit on page trials, which takes a few minutes on one processor.
const PAGE_TRIALS: u64 = 100_000_000;

/// Try to read erased content using everything ever stored and every remaining key, and print what is
/// readable as JSON. The evidence is never modified.
#[derive(Debug, Parser)]
#[command(name = "eunoe-attack", version)]
pub struct Args {
    /// Search a node's data directory or a directory of backup sets, of any age.
    #[arg(long, value_name = "DIR")]
    pub dir: Vec<PathBuf>,
    /// Search any file, such as a disk image, for Raft log entries.
    #[arg(long, visible_alias = "image", value_name = "FILE")]
    pub file: Vec<PathBuf>,
    /// Read a vault's file.
    #[arg(long, value_name = "FILE")]
    pub vault: Vec<PathBuf>,
    /// Search the memory of a process, as a core file or a raw dump.
    #[arg(long, value_name = "FILE")]
    pub memory: Vec<PathBuf>,
    /// Opens the copies of vaults in states and log entries.
    #[command(flatten)]
    pub key_backends: KeyBackends,
    /// Do not open the vaults in data directories.
    #[arg(long)]
    pub without_vaults: bool,
    /// Print the recovered plaintexts.
    #[arg(long)]
    pub plaintexts: bool,
    /// Count the audit events that this reference or token subject finds.
    #[arg(long, value_name = "NAME")]
    pub person: Vec<String>,
    /// Limit the trials of candidate keys on pages that no known key decrypts. The limit applies separately
    /// to top pages and to all others. Each trial takes about a microsecond.
    #[arg(long, value_name = "COUNT", default_value_t = PAGE_TRIALS)]
    pub page_trials: u64,
}

impl Args {
    /// Runs the attack.
    ///
    /// # Errors
    ///
    /// If an input cannot be read, or if no input identifies the realm.
    pub fn run(&self) -> Result<Report, AttackError> {
        let mut evidence = Evidence::new();
        for dir in &self.dir {
            evidence.add_dir(dir, !self.without_vaults)?;
        }
        for file in &self.file {
            evidence.add_file(file)?;
        }
        for vault in &self.vault {
            evidence.add_vault(vault)?;
        }
        self.key_backends.open_copies(&mut evidence);
        let memory = self.search_memory(&evidence)?;
        Report::of(&evidence, &memory, self.plaintexts, &self.person)
    }

    fn search_memory(&self, evidence: &Evidence) -> Result<MemoryKeys, AttackError> {
        let mut found = MemoryKeys::default();
        if self.memory.is_empty() {
            return Ok(found);
        }
        for stage in [Stage::Roots, Stage::Pages] {
            let roots = evidence
                .roots
                .found_with(&evidence.sub_key_commitments, &found.sub_keys);
            let roots: Vec<_> = roots.iter().map(|root| &root.key).collect();
            let opened = DecryptedKeys::from(evidence, &roots, &found)?;
            let mut dump = Dump::new(evidence, &opened, stage, self.page_trials)?;
            for path in &self.memory {
                let bytes = std::fs::read(path).map_err(AttackError::input(path))?;
                dump.search(&bytes, &mut found);
            }
        }
        Ok(found)
    }
}
