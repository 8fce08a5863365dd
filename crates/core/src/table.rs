//! Row keys. The first byte identifies the table, and byte 0 is reserved for the store. Numbers are
//! big-endian, so keys sort in numeric order. The table bytes are part of the on-disk format and never change
//! meaning.

/// The lowest key that a state machine may write.
pub(crate) const FIRST: u8 = 0x01;

/// Data groups: the immutable part of a conversation.
pub(crate) const CONVERSATION: u8 = 0x10;
/// Data groups: the mutable part of a conversation.
pub(crate) const HEAD: u8 = 0x11;
/// Data groups: participant by number.
pub(crate) const PARTICIPANT: u8 = 0x12;
/// Data groups: numbered key sets of a conversation.
pub(crate) const KEY_SET: u8 = 0x13;
/// Data groups: message by sequence number.
pub(crate) const MESSAGE: u8 = 0x14;
/// Data groups: sequence number and request MAC by message id. Serves as both the dedup row and the id index.
pub(crate) const MESSAGE_ID: u8 = 0x15;
/// Data groups: conversations by the kid of a subject who participates in them or owns parts.
pub(crate) const SUBJECT: u8 = 0x16;
/// Data groups: attachments, each followed by its chunks in numeric order.
pub(crate) const ATTACHMENT: u8 = 0x1c;
/// Data groups: attachments that no message references yet.
pub(crate) const UPLOAD: u8 = 0x1d;
/// Data groups: revised messages, by the number of their latest revision.
pub(crate) const REVISION: u8 = 0x1e;
/// Data groups: edits by request id.
pub(crate) const EDIT: u8 = 0x1f;

/// Data groups: erased keys. Data encrypted under one of them is rejected.
pub(crate) const ERASED_KEY: u8 = 0x18;
/// Data groups: progress of the purge of ciphertext whose keys are erased.
pub(crate) const PURGE: u8 = 0x19;
/// Data groups: closed conversations that are not erased, by tenant, retention class and time.
pub(crate) const CLOSED: u8 = 0x1a;
/// Data groups: edits and attachments by the key sets that they are encrypted under.
pub(crate) const OUT_OF_ORDER_USE: u8 = 0x1b;

/// Control group: the parameters fixed at genesis.
pub(crate) const GENESIS: u8 = 0x20;
/// Control group: nodes, removed ones included.
pub(crate) const NODE: u8 = 0x21;
/// Control group: interior pages of the key trees.
pub(crate) const PAGE: u8 = 0x22;
/// Control group: rows of the key trees.
pub(crate) const LEAF_ROW: u8 = 0x23;
/// Control group: pages staged for genesis.
pub(crate) const STAGED_PAGE: u8 = 0x24;
/// Control group: the cluster version.
pub(crate) const VERSION: u8 = 0x25;
/// Control group: state of a key by its kid.
pub(crate) const KEY_STATE: u8 = 0x26;
/// Control group: entries of the transparency log.
pub(crate) const EVENT: u8 = 0x27;
/// Control group: the transparency log's frontier.
pub(crate) const FRONTIER: u8 = 0x28;
/// Control group: processes that were ever granted a root.
pub(crate) const RAM_SET: u8 = 0x29;
/// Control group: generation of a leaf page whose key was replaced.
pub(crate) const PAGE_GENERATION: u8 = 0x2a;
/// Control group: child keys by the kid of their parent.
pub(crate) const KEY_CHILD: u8 = 0x2b;
/// Control group: fenced keys that the current root can still unwrap, in fence order.
pub(crate) const FENCED: u8 = 0x2c;
/// Control group: erasures by id.
pub(crate) const ERASURE: u8 = 0x2d;
/// Control group: the ids of a tenant's erasures, in order.
pub(crate) const ERASURE_OF: u8 = 0x2e;
/// Control group: the current epoch and the pending one.
pub(crate) const EPOCH: u8 = 0x2f;
/// Control group: leaf pages that the pending epoch replaces.
pub(crate) const FROZEN: u8 = 0x30;
/// Control group: generations of leaf pages whose rows are to be deleted.
pub(crate) const SWEEP: u8 = 0x31;
/// Control group: nodes that may hold shares and roots.
pub(crate) const HOLDER: u8 = 0x32;
/// Control group: descendants of fenced keys that an erasure has yet to fence.
pub(crate) const EXPAND: u8 = 0x33;
/// Control group: the keys that the pending epoch erases.
pub(crate) const PENDING: u8 = 0x34;
/// Control group: erasures whose old roots are not destroyed everywhere, by their last epoch.
pub(crate) const REKEYED: u8 = 0x35;
/// Control group: roots of which holders may still have shares.
pub(crate) const ROOT: u8 = 0x36;

/// Control group: the share keys of a root's holders, by epoch and attempt.
pub(crate) const SHARE_KEYS: u8 = 0x4a;

/// Control group: the indexes of the leaves that record absent holders.
pub(crate) const ABSENCE_EVENT: u8 = 0x4b;
/// Control group: DESTROYED erasures that not every node has attested yet, by their last epoch.
pub(crate) const DESTROYED: u8 = 0x37;
/// Control group: marker that an operator sealed the cluster.
pub(crate) const SEAL: u8 = 0x38;
/// Control group: keys that an erasure fenced and that are not erased.
pub(crate) const KEY_OF_ERASURE: u8 = 0x39;
/// Control group: erasures with fenced keys, by the stage that they are waiting in.
pub(crate) const IN_PROGRESS: u8 = 0x3a;
/// Control group: the most recently reinstated keys.
pub(crate) const REINSTATED: u8 = 0x3b;
/// Control group: the transparency log leaf that records the creation of the newest tenant's key.
pub(crate) const NEWEST_TENANT: u8 = 0x3e;
/// Control group: hashes of the transparency log's complete subtrees, at the levels that tiles contain.
pub(crate) const LOG_TREE: u8 = 0x3c;
/// Control group: transparency log leaves that record cluster events, as opposed to events of one key.
pub(crate) const CLUSTER_EVENT: u8 = 0x3d;
/// Control group: the placement policy.
pub(crate) const PLACEMENT: u8 = 0x3f;
/// Control group: the transparency log leaf that started each epoch.
pub(crate) const EPOCH_EVENT: u8 = 0x40;
/// Control group: the nodes' public signing keys, by the leaf that records them.
pub(crate) const NODE_KEYS: u8 = 0x41;
/// Control group: which keys the transparency log records as destroyed.
pub(crate) const SUMMARY: u8 = 0x42;
/// Control group: versions of the retention rules, by tenant and class.
pub(crate) const RETENTION: u8 = 0x43;
/// Control group: bucket keys that are not erased, by tenant, class and day.
pub(crate) const BUCKET: u8 = 0x44;
/// Control group: the latest time that is known to have passed.
pub(crate) const TIME_PASSED: u8 = 0x45;
/// Control group: how many times that time has been confirmed.
pub(crate) const TIME_CONFIRMATIONS: u8 = 0x84;
/// Control group: erased keys by sequence number.
pub(crate) const ERASED_SEQ: u8 = 0x46;
/// Control group: erasures whose ciphertext may remain in a file, by the sequence number of their last erased
/// key.
pub(crate) const UNPURGED: u8 = 0x47;
/// Control group: for each node, the number of erased keys whose ciphertext is purged from its files.
pub(crate) const PURGE_STATUS: u8 = 0x48;
/// Control group: the current round of final purge attestations.
pub(crate) const PURGE_ROUND: u8 = 0x8c;
/// Control group: the later erasure of the same name that supersedes an erasure, by the earlier one.
pub(crate) const SUPERSEDED: u8 = 0x49;

/// Control group: the newest export of the key trees.
pub(crate) const EXPORT: u8 = 0x50;
/// Control group: recorded backups, by manifest hash.
pub(crate) const BACKUP: u8 = 0x51;
/// Control group: whether a node's configuration has a backup destination, by node.
pub(crate) const DESTINATION: u8 = 0x8a;
/// Control group: present from the first report of a backup destination until an operator disables backups.
pub(crate) const BACKUPS_ENABLED: u8 = 0x8b;

/// Control group: nodes that store only root shares.
pub(crate) const RECOVERY: u8 = 0x52;
/// Control group: the requests of removals that have started, by node.
pub(crate) const REMOVAL: u8 = 0xa4;
/// The replica table. It has one row.
pub(crate) const REPLICAS: u8 = 0xa5;
/// Control group: the addresses that each node last reported from its configuration.
pub(crate) const ADDRESS_REPORT: u8 = 0x80;
/// Control group: the TLS key that was announced for a node and that it does not use yet.
pub(crate) const PENDING_TLS_KEY: u8 = 0x81;
/// Control group: the TLS keys that nodes have replaced.
pub(crate) const RETIRED_TLS_KEY: u8 = 0x82;

/// Control group: the epoch whose root an operator asked to rotate.
pub(crate) const ROTATION: u8 = 0x68;
/// Control group: the number of pages that have new keys since a full re-key was requested.
pub(crate) const FULL_REKEY: u8 = 0x69;
/// Control group: for each decommissioned node, the epoch from which no key is wrapped by a root that the
/// node left unattested.
pub(crate) const SAFE_FROM: u8 = 0x6a;
/// Control group: the state of the transparency log's signing key.
pub(crate) const LOG_KEY: u8 = 0x60;
/// Control group: the transparency log leaf that records each erasure's fence.
pub(crate) const FENCE_EVENT: u8 = 0x61;

/// Control group: suspended nodes.
pub(crate) const SUSPENSION: u8 = 0x70;
/// Control group: the transparency log's residency entries, by their index among those entries.
pub(crate) const RESIDENCY_ENTRY: u8 = 0x71;
/// Control group: the Merkle tree of the residency entries, and its latest summary.
pub(crate) const RESIDENCY: u8 = 0x72;
/// Control group: claims about a node in addition to its site.
pub(crate) const CLAIMS: u8 = 0x73;
/// Control group: the locations where copies of the data are stored.
pub(crate) const SINK: u8 = 0x74;
/// Control group: the geographic coordinates of sites.
pub(crate) const SITE: u8 = 0x75;
/// Control group: the transparency log leaf that records each node's latest round-trip times.
pub(crate) const ROUND_TRIPS: u8 = 0x76;
/// Control group: the legal basis on which clients in countries outside the placement policy may read.
pub(crate) const TRANSFER: u8 = 0x77;
/// Control group: read counts, by the country that the clients declared.
pub(crate) const READS: u8 = 0x78;

/// Control group: the maximum distance of a node from a majority of the others, in kilometres.
pub(crate) const DISTANCE_LIMIT: u8 = 0x79;

/// Control group: third-party documents about a node's location, by node and kind of issuer.
pub(crate) const DOCUMENT: u8 = 0x7a;

/// Control group: the nodes' approvals of joining nodes' certificates, by approver.
pub(crate) const APPROVAL: u8 = 0x7b;

/// Both kinds of group: encrypted records, by collection, owner and id.
pub(crate) const RECORD: u8 = 0x90;
/// Both kinds of group: records by the keys whose erasure deletes them.
pub(crate) const RECORD_OF_KEY: u8 = 0x91;
/// Control group: the owners of the latest changes to settings and statuses, by the number of the change.
pub(crate) const RULE_CHANGE: u8 = 0x92;
/// Control group: erased keys whose records are to be deleted.
pub(crate) const RECORD_SWEEP: u8 = 0x93;
/// Control group: tenants that have policies, decisions or legal holds.
pub(crate) const RIGHTS: u8 = 0x94;
/// Control group: the epoch of the latest change that a restore must not lose.
pub(crate) const UNSAVED: u8 = 0x95;
/// Control group: the keys that a key is erased with in addition to its parent.
pub(crate) const ADOPTER: u8 = 0x96;
/// Control group: legal holds by tenant.
pub(crate) const HOLD: u8 = 0x97;
/// Control group: the legal holds that pin a key.
pub(crate) const PIN: u8 = 0x98;
/// Control group: the keys that a legal hold pins.
pub(crate) const PIN_OF_HOLD: u8 = 0x99;
/// Control group: the transparency log leaf that commits to a statement, by the statement's digest.
pub(crate) const LOGGED: u8 = 0x9a;

/// Data groups: a conversation's notes, assignee and removed participants.
pub(crate) const DESK: u8 = 0x9b;
/// Data groups: the progress of the activity index. Without this row, the group keeps no index.
pub(crate) const INDEX: u8 = 0x9c;
/// Data groups: where the index lists a conversation.
pub(crate) const LISTING: u8 = 0x9d;
/// Data groups: conversations by tenant or agent, and by the time of their last message.
pub(crate) const ACTIVITY: u8 = 0x9e;
/// Data groups: conversations by tenant, and by the number of their last change.
pub(crate) const CHANGE: u8 = 0x9f;
/// Data groups: the shards of a group that took part in a split. It has one row.
pub(crate) const SPLIT: u8 = 0xa6;

/// Data groups: replies and annotations, by their parent.
pub(crate) const CHILD: u8 = 0xab;

/// Control group: revoked TLS keys of clients and nodes.
pub(crate) const REVOKED_KEY: u8 = 0xa0;
/// Control group: revoked tokens, by a keyed hash of their subject.
pub(crate) const REVOKED_TOKENS: u8 = 0xa1;
/// Control group: the counts of revocations, and the epoch of the latest.
pub(crate) const REVOCATIONS: u8 = 0xa2;

/// Control group: the processes that may have unstored accesses, by node and boot id.
pub(crate) const LEDGER_RUN: u8 = 0xa7;
/// Control group: the periods in which the access ledger may lack entries, by their start.
pub(crate) const LEDGER_GAP: u8 = 0xa8;

/// Control group: batches of audit events, by the transparency log leaf that commits to them.
pub(crate) const AUDIT_BATCH: u8 = 0xa9;
/// Control group: the number and digest of each node's last batch of audit events.
pub(crate) const AUDIT_HEAD: u8 = 0xaa;

/// Control group: where operators want the leaders.
pub(crate) const LEADER_CHOICE: u8 = 0xab;
/// Control group: the last copy of each node's vault.
pub(crate) const VAULT_COPY: u8 = 0xac;
/// Control group: the brake on mass erasure, by tenant.
pub(crate) const BRAKE: u8 = 0xad;
/// Control group: how much of its budget of erasures a tenant has used.
pub(crate) const BRAKE_USE: u8 = 0xae;
/// Control group: the erasures that the brake holds, by tenant and number.
pub(crate) const BRAKED: u8 = 0xaf;
/// Control group: how often a hold was shortened. It has one row.
pub(crate) const HOLDS_SHORTENED: u8 = 0xb0;
/// Control group: the keys whose data has appeared or disappeared, by tenant and log index.
pub(crate) const VISIBILITY_JOURNAL: u8 = 0xb1;
/// Control group: the log index under which that journal lists a key.
pub(crate) const LAST_VISIBILITY_CHANGE: u8 = 0xb2;
/// Data groups: the latest messages that the activity index does not reflect, by tenant and number of change.
pub(crate) const MESSAGE_JOURNAL: u8 = 0xb3;
/// Data groups: how far the rows of erased conversations are deleted. It has one row.
pub(crate) const DELETION: u8 = 0xb4;
/// Data groups: the tenant of each row of the journal of messages, by its number.
pub(crate) const JOURNAL_ORDER: u8 = 0xb5;
/// Control group: the people who count against each tenant's budget of erasures.
pub(crate) const BRAKE_CHARGES: u8 = 0xb6;
/// Control group: the size of the transparency log from which new tenants have canonical references. It has one row.
pub(crate) const CANONICAL_SINCE: u8 = 0xb7;
/// The request of a deferred erasure, by its target.
pub(crate) const DEFERRAL: u8 = 0xb8;
/// Control group: how many decisions the backup destination has. It has one row.
pub(crate) const ARCHIVE: u8 = 0xb9;

/// Builds a key of `table` from its parts.
pub(crate) fn key(table: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.push(table);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

/// Returns the first key after all keys that start with `prefix`.
pub fn after_prefix(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            break;
        }
    }
    end
}
