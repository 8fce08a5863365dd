//! Names of files and directories within a node's data directory.

/// The Raft log's directory within the data directory.
pub const LOG_DIR: &str = "log";
/// The directory of the groups' states.
pub const STATE_DIR: &str = "state";
/// The file that has the positions of the scrub.
pub const SCRUB_FILE: &str = "scrub";
/// Starts the name of each file that has the unstored accesses of a stopped process.
pub const LEDGER_RUN_FILE: &str = "ledger-run";
/// The file that has the audit events that are not anchored yet.
pub const AUDIT_SPOOL_FILE: &str = "audit-spool";
