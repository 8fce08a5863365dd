#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]

mod attester;
mod audit;
mod checkpoint;
mod disproof;
mod distance;
mod encoding;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod json;
mod key;
mod leaf;
mod log_keys;
mod logged;
mod monitor;
mod node_keys;
mod note;
mod policy;
mod proof;
mod receipt;
mod residency;
mod signer;
mod tile;
mod witness;

pub use attester::Attester;
pub use audit::{AuditedLog, LogAudit, LogError};
pub use checkpoint::{
    Checkpoint, CheckpointError, ConsistencyError, ORIGIN_BYTES_MAX, SignedCheckpoint, prove_consistency,
    verify_consistency,
};
pub use disproof::{Disproof, LeakScanner, LeakedKind, parse_secret};
pub use distance::{Coordinates, CoordinatesError, reach_km};
pub use encoding::SIZE_MAX;
/// Merkle trees, leaf hashes and raw proofs.
pub use eunoe_merkle as merkle;
pub use json::{JSON_BYTES_MAX, JSON_DEPTH_MAX, JSON_NUMBER_MAX, JsonError, Object, Value};
pub use key::{KEY_NAME_BYTES_MAX, KeyError, KeyId, KeyName, SignatureError, SignatureType, VerifierKey};
pub use leaf::{
    APPROVAL_VALIDITY_MS, AttestationError, Evidence, Kind, Process, Statement, VaultClass, attested_message,
    keys_wiped_after_ms,
};
pub use log_keys::{LOG_KEYS_MAX, LogKeyError, LogKeys};
pub use logged::{
    Annex, AnnexRecipient, Delivery, DocumentRecord, LOGGED_BYTES_MAX, Logged, LoggedError, LoggedStatement,
    record_entry,
};
pub use monitor::{
    Alarm, MONITOR_EPOCHS_MAX, MONITOR_ERASED_MAX, MONITOR_KEYS_MAX, MONITOR_NODES_MAX,
    MONITOR_PROCESSES_MAX, MONITOR_ROOTS_MAX, MONITOR_TREES_MAX, Monitor, MonitorError, MonitorSummary,
    Problem,
};
pub use note::{NOTE_BYTES_MAX, Note, NoteError, SIGNATURES_MAX, SignatureLine, Signed, UntrustedNote};
pub use policy::{
    ATTESTATIONS_ONLY_LINE, Agreement, Cosigned, GROUPS_MAX, LOGS_MAX, POLICY_BYTES_MAX, Policy, PolicyError,
    PolicyLineError, Refused, WITNESSES_MAX,
};
pub use proof::{PROOF_HASHES_MAX, Proof, ProofError, Unproved};
pub use receipt::{
    ASSUMPTIONS, AssembleError, Assumption, Clause, Failed, Grade, RECEIPT_BYTES_MAX, RECEIPT_ENTRIES_MAX,
    Receipt, ReceiptEntry, ReceiptError, ReceiptFacts, RequesterProof, TICKET_BYTES_MAX, Ticket, TicketError,
    Verdict, nonce_commitment, subject_commitment, verify,
};
pub use residency::{
    Approvals, Claims, Contradiction, DataDistance, Distance, Document, Elsewhere, KeyChange, LAYERS, Layer,
    NodeHistory, NotShown, RESIDENCY_BYTES_MAX, RESIDENCY_ENTRIES_MAX, RESIDENCY_PAGE_ENTRIES, Residency,
    ResidencyError, ResidencyReport, Sink, SiteRecord, Suspended, Transfer, residency_page,
};
pub use signer::{Cosigner, LogKey, SignError};
pub use tile::{
    ENTRY_BYTES_MAX, TILE_LEVEL_MAX, TILE_WIDTH, TileContentError, TileId, TileKind, TilePathError,
    TileSource, TileTreeError, TiledTree, decode_entries, decode_hashes, encode_entries, encode_hashes,
    tile_hashes, tiles_between,
};
pub use witness::{
    ADD_CHECKPOINT_BYTES_MAX, AddCheckpoint, AddCheckpointError, AnswerError, Refusal, SIZE_CONTENT_TYPE,
    TreeHead, Witness, WitnessAnswer, Witnessed,
};
