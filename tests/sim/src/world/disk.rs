//! A node's simulated disk, which outlives its processes.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use eunoe_cluster::signing::cosigned::{LastCosigned, NEVER_COSIGNED};
use eunoe_node::quarantine::RollbackFile;
use eunoe_store::{MemLog, MemStates};
use eunoe_types::Fault;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::net::Micros;
use super::vault::MemVault;

/// Maximum latency of a healthy disk, in µs from a call to the sync that covers it.
const SYNC_MAX: Micros = 3_000;
/// Maximum latency of a slow disk.
const SLOW_SYNC_MAX: Micros = 400_000;

/// The storage engines of one node.
pub(super) struct Disk {
    /// The Raft log of all groups.
    pub(super) log: MemLog,
    /// The groups' states.
    pub(super) states: Arc<MemStates>,
    /// The vault.
    pub(super) vault: Arc<MemVault>,
    /// The first-run marker: whether the node has run here before.
    pub(super) initialised: Arc<AtomicBool>,
    /// The last checkpoint that it cosigned.
    pub(super) cosigned: MemCosigned,
    /// What the node knows of rolled-back nodes.
    pub(super) rollbacks: MemRollbacks,
    /// Whether this is a copy, which may lack what the node acknowledged.
    pub(super) is_copy: bool,
    /// Whether syncs are slow.
    pub(super) slow: bool,
    /// The time that every sync takes in addition.
    pub(super) sync_delay: Micros,
    /// When the sync in progress completes, and how many calls it covers.
    sync: Option<(Micros, usize)>,
}

/// The last checkpoint of the transparency log that a node cosigned.
#[derive(Clone)]
pub(super) struct MemCosigned(Arc<Mutex<Vec<u8>>>);

impl LastCosigned for MemCosigned {
    fn read(&self) -> Result<Vec<u8>, Fault> {
        Ok(self.0.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = checkpoint.to_vec();
        Ok(())
    }
}

/// The file of known rollbacks.
#[derive(Clone, Default)]
pub(super) struct MemRollbacks(Arc<Mutex<Option<Vec<u8>>>>);

impl RollbackFile for MemRollbacks {
    fn read(&self) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.0.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    fn replace(&self, content: &[u8], _is_quarantined: bool) -> Result<(), Fault> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(content.to_vec());
        Ok(())
    }
}

/// How a process crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Crash {
    /// The process is killed. Its writes have reached the operating system and survive.
    Killed,
    /// The machine loses power. A suffix of the unsynced writes may be lost.
    Power,
}

impl Disk {
    /// Creates an empty disk that stores snapshots in `directory`.
    pub(super) fn new(directory: &Path) -> Self {
        let log = MemLog::new();
        log.hold();
        Self {
            log,
            states: Arc::new(MemStates::new(directory.to_owned())),
            vault: Arc::default(),
            initialised: Arc::default(),
            cosigned: MemCosigned(Arc::new(Mutex::new(NEVER_COSIGNED.to_vec()))),
            rollbacks: MemRollbacks::default(),
            is_copy: false,
            slow: false,
            sync_delay: 0,
            sync: None,
        }
    }

    /// Copies what is durable, like a snapshot of the machine. The copy stores its snapshots in `directory`.
    pub(super) fn copy(&self, directory: &Path) -> Result<Self, Fault> {
        let log = self.log.copy();
        let states = self.states.copy(directory.to_owned());
        log.hold();
        Ok(Self {
            log,
            states: Arc::new(states.map_err(|error| Fault::io("copy a disk", error))?),
            vault: Arc::new(self.vault.copy()),
            initialised: Arc::new(self.is_initialised().into()),
            cosigned: MemCosigned(Arc::new(self.cosigned.read()?.into())),
            rollbacks: MemRollbacks(Arc::new(self.rollbacks.read()?.into())),
            is_copy: true,
            slow: false,
            sync_delay: 0,
            sync: None,
        })
    }

    /// Completes the sync that is due, and starts the next one.
    pub(super) fn step(&mut self, now: Micros, random: &mut SmallRng) {
        if let Some((_, calls)) = self.sync.take_if(|(due, _)| *due <= now) {
            self.log.sync(calls);
        }
        if self.sync.is_none() && self.log.waiting() > 0 {
            let longest = if self.slow { SLOW_SYNC_MAX } else { SYNC_MAX };
            let due = now + self.sync_delay + random.random_range(0..=longest);
            self.sync = Some((due, self.log.waiting()));
        }
    }

    /// Applies a crash to the disk. Returns the number of log calls that were lost.
    pub(super) fn crash(&mut self, how: Crash, random: &mut SmallRng) -> usize {
        let waiting = self.log.waiting();
        let surviving = match how {
            Crash::Killed => waiting,
            Crash::Power => random.random_range(0..=waiting),
        };
        self.log = self.log.crash(surviving);
        self.log.hold();
        // Rows stay in process memory until they are flushed, so either kind of crash can lose them.
        self.states.crash(random.random_range(0..=2));
        self.recover();
        self.sync = None;
        waiting - surviving
    }

    /// Clears all injected faults.
    pub(super) fn recover(&mut self) {
        self.slow = false;
        self.log.fail_reads(false);
        self.states.fail_commits(false);
        self.states.fail_flushes(false);
        self.states.fail_reads(false);
        self.vault.fail(false);
    }

    /// Whether the node has run here before.
    pub(super) fn is_initialised(&self) -> bool {
        self.initialised.load(Ordering::Relaxed)
    }
}
