//! The control group's state machine: genesis parameters, nodes, encrypted key trees and the transparency
//! log's events.
//!
//! It identifies keys only by random ids and stores their records encrypted. It never sees a message.
//!
//! Each capability has a directory, with its commands, rows and queries in topic files and its state
//! transitions in an `apply` module. `machine.rs` dispatches each command to its transition.

mod audit;
mod backup;
#[cfg(test)]
mod codec_test;
mod command;
mod custody;
mod erasure;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod genesis;
mod invariant;
mod keys;
mod ledger;
mod machine;
mod membership;
mod query;
mod replicas;
mod reply;
mod residency;
mod retention;
mod rights;
mod row;
mod scan;
mod transparency;
mod version;

pub use version::{is_canonical_from_start, realm_for_positions};
mod visibility;

pub use audit::batch::{AUDIT_BATCH_BYTES_MAX, AuditBatch, AuditHead, audit_batches, audit_head};
pub use audit::command::AuditCommand;
pub use backup::archive::{ArchiveRow, RecordArchive, has_archive, saved_index};
pub use backup::rule::{
    awaits_export, nodes_by_destination, oldest_retained_epoch, reported_destination, uses_backups,
};
pub use backup::sets::{BackupSetKind, ExportRow, RecordBackup, StartIncarnation, has_backup, last_export};
pub use backup::vault_copies::{
    ReportVaultCopy, VaultCopies, VaultCopy, VaultCopyRow, share_to_copy, vault_copy,
};
pub use command::{Command, Genesis};
pub use custody::attestation::{
    AttestDestroyed, LeaseExpired, NodeAttestation, RegisterKeys, VaultRolledBack, VerifyEpoch,
};
pub use custody::destruction::DestructionStatus;
pub use custody::node_keys::{NodeKeys, keys_of, signers};
pub use custody::rotation::{last_rotation, rotation_is_due};
pub use custody::row::{HOLDS_NONE, HolderRow, Process, RootCommitments, RootRow, Sharing, SummaryRow};
pub use custody::seal::is_sealed;
pub use custody::share_keys::{
    ShareKey, ShareKeys, absence_before, current_share_keys, retained_shares, share_keys,
};
pub use erasure::brake::{
    Brake, BrakeCommand, BrakeUse, BrakedRow, People, RELEASES_MAX, Releases, brake, brake_use, braked,
    braked_erasures, engaged_brake, holds_shortened, is_brake_decided,
};
pub use erasure::command::{
    CancelErasure, REASON_RETENTION, REASON_SUBJECT_REQUEST, RequestErasure, requester,
};
pub use erasure::deferral::{Deferral, DeferralStep, deferral, has_deferrals};
pub use erasure::epoch_command::chunk_digest;
pub use erasure::epoch_command::{
    Decommission, EpochChunk, EpochLeafRow, EvidenceKind, ShareEpoch, StartEpoch, SwitchEpoch, is_plain,
};
pub use erasure::full_rekey::{next_to_replace, pages_to_replace};
pub use erasure::lookup::is_in_use;
pub use erasure::purge::{
    AttestPurged, PurgeStatusRow, erased_count, erased_keys, files, is_purged, min_purge_status,
    oldest_unpurged_ms, purge_is_due, purge_round, purged_erasures, unpurged_nodes,
};
pub use erasure::query::{
    FencedKey, LeafRow, Superseded, current_root, destruction_is_due, erasure, erasures_in_progress,
    erasures_of, expanding, fenced, holder, holders, keys_of_erasure, leaf_rows, missing_holders,
    newest_tenant, oldest_fence, pending_epoch, pending_root, reinstated, root, roots, shares_root,
    superseded, sweep_is_due,
};
pub use erasure::row::{EpochRow, ErasureRow, ErasureState, PendingEpoch, PendingRow, ReinstatedRow, Stage};
pub(crate) use invariant::check_row;
pub use keys::command::{NewKey, NewRow, Page};
pub use ledger::command::LedgerCommand;
pub use ledger::gap::{Gap, LEDGER_GAPS_MAX, Run, ledger_gaps, open_runs};
pub use machine::ControlMachine;
pub use membership::addresses::{AddressCommand, Addresses, ReportAddresses, SetAddresses};
pub use membership::approval::{NodeApproval, approvers, certificate_approvers};
pub use membership::leaders::{LeaderChoice, LeaderCommand, LeaderPin, SetLeaderSite, leader_choice};
pub use membership::recovery::{recovery_holders, storing_nodes};
pub use membership::removal::{RemovalCommand, RemovalRequest, pending_removal};
pub use membership::revocation::{
    RevocationCommand, RevocationCounts, RevokedKey, RevokedTokens, has_unsaved_revocation,
    revocation_awaits_export, revocation_counts, revoked_key, revoked_keys, revoked_subject,
    revoked_subjects,
};
pub use membership::tls_key::{
    CertificateClaims, KeyChange, KeyCommand, TlsKeyStatus, has_retired_tls_key, is_retired_tls_key,
    pending_tls_key, tls_key_status,
};
pub use query::{
    admitted, cluster_version, epoch, genesis, is_admitted, key_state, leaf_row, node, nodes, page,
    page_generation, staged_page, staged_pages, was_granted,
};
pub use replicas::command::{ReplicaCommand, ReplicaReport};
pub use replicas::recovery::{Recovery, RecoverySource};
pub use replicas::table::{
    GroupPhase, GroupReplicas, NodeSet, ReplicaSettings, ReplicaTable, ReplicaTarget, RestoreSource,
    replica_table,
};
pub use reply::{KeyOutcome, Rejection, Reply};
pub use residency::distance_limit::{LimitDistance, distance_limit};
pub use residency::documents::{DocumentKind, RecordDocument};
pub use residency::egress::{
    CountReads, EgressCommand, Instrument, RecordSink, RecordTransfer, SinkKind, backup_sites,
    is_sink_recorded, storage_sites, transfers,
};
pub use residency::entries::{
    Declare, RESIDENCY_REPORT_ENTRIES_MAX, ResidencyEntries, residency_entry_count, residency_leaves,
    summarised_residency,
};
pub use residency::latency::{PeerLatency, RecordSite, RoundTrips, coordinates};
pub use residency::placement::placement_policy;
pub use residency::possession::{drawn_rows, held_rows};
pub use residency::suspension::{Readmit, Suspend, SuspensionReason, SuspensionRow, suspended, suspension};
pub use retention::query::time_passed;
pub use retention::{
    BucketKey, DEFAULT_CLASS, Expire, KeyToExpire, PutRetention, RetentionRow, buckets, is_day_expired,
    newest_time, next_bucket_class, retention, retention_class, retention_periods, retentions,
};
pub use retention::{ConfirmTime, time_confirmations};
pub use rights::adoption::{adopters, children, dependents};
pub use rights::changes::{last_rule_change, rule_changes};
pub use rights::command::{ErasedElsewhere, RightsAction, RightsCommand, WriteRecords};
pub use rights::hold::{HoldRow, ListedHold, hold, holds, holds_of_person, is_pinned, is_pinned_by, pins};
pub use rights::logged::logged;
pub use rights::tenant::{
    RightsRow, has_unsaved_rights, is_moving, is_paused, move_name, rights, unconfirmed_since,
    unconfirmed_tenants,
};
pub use row::PageName;
pub use row::{GenesisRow, KeyState, KeyStateRow, NodeRow, NodeState, PastIncarnation};
pub use transparency::log_key::{LogKeyRow, NextLogKey, log_key, log_key_row};
pub use transparency::query::{
    LogTree, cluster_events, epoch_event, event, event_count, fence_event, frontier, summary,
};
pub use visibility::{VisibilityChange, last_visibility_change, visibility_changes};
