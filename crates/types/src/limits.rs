//! Limits on everything that a caller or a peer can grow. Exceeding one is a typed error.

/// Maximum total bytes of the parts of one message.
pub const MESSAGE_BYTES_MAX: usize = 256 * 1024;
/// Maximum size of a draft's text.
pub const DRAFT_BYTES_MAX: usize = 32 * 1024;
/// Maximum parts per message.
pub const PARTS_MAX: usize = 16;
/// Maximum owners in one part's `about`, in addition to the owner that the conversation's profile assigns.
pub const ABOUT_MAX: usize = 3;
/// Maximum edits per message.
pub const EDITS_MAX: u32 = 1_000;
/// Maximum bytes per attachment.
pub const ATTACHMENT_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum bytes per attachment chunk, both in a call and in storage.
pub const CHUNK_BYTES_MAX: usize = 256 * 1024;
/// Maximum chunks per attachment.
pub const ATTACHMENT_CHUNKS_MAX: u32 = (ATTACHMENT_BYTES_MAX / CHUNK_BYTES_MAX) as u32;
/// Maximum bytes of an attachment's name.
pub const ATTACHMENT_NAME_BYTES_MAX: usize = 255;
/// Maximum bytes of a media type.
pub const MEDIA_TYPE_BYTES_MAX: usize = 128;
/// Maximum messages per AppendMessages call.
pub const BATCH_MESSAGES_MAX: usize = 1_000;
/// Maximum messages per AppendAtomically call.
pub const ATOMIC_MESSAGES_MAX: usize = 200;
/// Maximum conversations per CreateConversations call.
pub const BATCH_CONVERSATIONS_MAX: usize = 512;
/// Maximum bytes of an AppendMessages call, and of any other call.
pub const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum bytes of a subject reference, request id or external reference.
pub const REFERENCE_BYTES_MAX: usize = 128;
/// Maximum bytes of a tenant's name.
pub const TENANT_BYTES_MAX: usize = 64;
/// Maximum bytes of a conversation's title.
pub const TITLE_BYTES_MAX: usize = 1_024;
/// Maximum participants per conversation.
pub const PARTICIPANTS_MAX: usize = 256;
/// Maximum purposes per conversation.
pub const PURPOSES_MAX: usize = 16;
/// Maximum bytes of a purpose's name.
pub const PURPOSE_BYTES_MAX: usize = 64;
/// Maximum messages or conversations per page.
pub const PAGE_MAX: usize = 1_000;
/// Messages or conversations per page if the caller specifies no size.
pub const PAGE_DEFAULT: usize = 50;
/// Maximum bytes of encrypted messages or conversation rows per page. A page ends early rather than exceed
/// it.
pub const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum bytes of a replicated command.
pub const COMMAND_BYTES_MAX: usize = 1024 * 1024;
/// Maximum operations batched into one replicated command.
pub const COMMAND_OPERATIONS_MAX: usize = 1_024;
/// Maximum voters per group.
pub const VOTERS_MAX: usize = 7;
/// Maximum data groups per cluster.
pub const DATA_GROUPS_MAX: u32 = 64;
/// Maximum unacknowledged messages per StreamAppend.
pub const STREAM_IN_FLIGHT_MAX: usize = 1_024;
/// Maximum entries in `subscribe`, and in `unsubscribe`, of one TailConversations request.
pub const FEED_CHANGES_MAX: usize = 1_000;
/// Maximum keys that exist for one name at the same time: the one in use, and earlier ones that are fenced.
pub const NAME_SLOTS_MAX: u32 = 4;
/// Maximum keys that one epoch erases.
pub const EPOCH_ERASURES_MAX: usize = 512;
/// Bits of a page's index per level of a key tree, so a page has 32 children. It is part of the on-disk
/// format and never changes.
pub const TREE_ARITY_BITS: u32 = 5;
/// Key-tree pages that an epoch without erasures re-keys during a full re-key.
pub const EPOCH_REKEY_PAGES: usize = 256;
/// Maximum seconds that an erasure can be on hold after its fence, so that it can be cancelled: 30 days.
pub const HOLD_S_MAX: u32 = 30 * 24 * 3_600;
/// Maximum retention classes per tenant, including the default class.
pub const RETENTION_CLASSES_MAX: u8 = 16;
/// Maximum bytes of a retention class's name.
pub const RETENTION_CLASS_BYTES_MAX: usize = 64;
/// Maximum versions of one retention class's rule.
pub const RETENTION_VERSIONS_MAX: u32 = 1_000;
/// Maximum retention period in days: a hundred years.
pub const RETENTION_DAYS_MAX: u32 = 36_525;
/// Days that messages are kept in a class without a rule.
pub const RETENTION_DAYS_DEFAULT: u32 = 365;
/// Maximum expired keys that one command fences.
pub const EXPIRE_KEYS_MAX: usize = 256;
/// Maximum erased keys whose ciphertext one operation schedules for purging.
pub const PURGE_KEYS_MAX: usize = 512;
/// Maximum rows that one operation scans to purge the ciphertext of erased keys.
pub const PURGE_ROWS_MAX: usize = 1_024;
/// Maximum bytes of rows that one purge operation scans. The last row may exceed it.
pub const PURGE_BYTES_MAX: usize = 1024 * 1024;
/// Maximum dependent keys that one command fences or reinstates.
pub const EXPAND_KEYS_MAX: usize = 256;
/// Maximum rows that one sweep command deletes.
pub const SWEEP_ROWS_MAX: usize = 2_048;
/// Maximum pages whose rows one sweep command searches for.
pub const SWEEP_PAGES_MAX: usize = 256;
/// Maximum seconds that a process may use keys without contact with the cluster.
pub const LEASE_S_MAX: u32 = 900;
/// Maximum holders of one root key. With more, a share would not fit in every vault.
pub const ROOT_HOLDERS_MAX: usize = 8;
/// Maximum nodes of a cluster that may hold a root key at the same time.
pub const HOLDERS_MAX: usize = 1_024;
/// Maximum bytes of a record's id.
pub const RECORD_ID_BYTES_MAX: usize = 160;
/// Maximum records that one command or operation writes.
pub const RECORD_WRITES_MAX: usize = 256;
/// Maximum keys that one command pins, unpins or makes dependent on another.
pub const PIN_KEYS_MAX: usize = 1_024;
/// Maximum legal holds per tenant.
pub const HOLDS_MAX: usize = 1_000;
/// Maximum visitors linked to one person.
pub const LINKED_VISITORS_MAX: usize = 64;
/// Maximum private notes per conversation.
pub const NOTES_MAX: usize = 1_000;
/// Maximum size of an annotation's name in bytes.
pub const ANNOTATION_NAME_BYTES_MAX: usize = 64;
/// Maximum size of an annotation's value in bytes.
pub const ANNOTATION_VALUE_BYTES_MAX: usize = 256;
/// Number of a message's newest annotations that a page reads.
pub const ANNOTATIONS_READ_MAX: usize = 256;
/// The count of a message's replies stops here.
pub const REPLIES_COUNTED_MAX: usize = 1_000;
/// Maximum revoked keys of a realm, and maximum subjects whose tokens are revoked at the same time.
pub const REVOCATIONS_MAX: u64 = 10_000;

/// Days for which a token may last, unless its issuer's settings state otherwise.
pub const TOKEN_DAYS_DEFAULT: u32 = 90;
/// The most that those settings can state.
pub const TOKEN_DAYS_MAX: u32 = 3_650;
