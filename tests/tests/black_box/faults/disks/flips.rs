//! Corrupts one byte in one file of a stopped node. The node must either stop, at start-up or when it needs
//! the damaged data, or not need the byte. Reads never return data that was not written, and never omit data.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use eunoe_client::types::{Message, MessageInput, ParticipantKind, part};
use eunoe_client::{Client, ClientError, MessageQuery, input};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::random::Random;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use rustix::process::Signal;
use tempfile::TempDir;

use super::{TENANT, exit_log_line};
use crate::erasure::URGENT_REKEYS_ONLY;
use BytePosition::{At, BeforeWrittenEnd, Last, LastRecordLength, Middle};
use ExpectedOutcome::{Serves, StaysSealed, Stops};
use Fsck::{Damaged, Repairable, Sound};

const PURPOSE: &str = "support";
const NODE: u64 = 1;
const CONVERSATIONS: usize = 16;
const TEXT_BYTES: usize = 60_000;
/// Messages per conversation, enough for the log to exceed one 32 MiB segment.
const MESSAGES: usize = 40;
/// Messages in the first conversation, enough for its group to take a snapshot.
const MESSAGES_FIRST: usize = 240;
const BATCH: usize = 40;
const LIMITS: &str = "snapshot_log_bytes = 12582912";
/// Timeout for a call to a node that has exited.
const CALL_TIME: Duration = Duration::from_secs(4);
/// Delay between read attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Logged by a node that has lost its root share, which here is the only share.
const SHARE_LOST: &str = "failed to read the root share in this node's vault";
/// Number of flips at random offsets. `EUNOE_FLIPS` overrides it.
const FLIPS_DEFAULT: u64 = 0;

/// A kind of file: its directory, in which `*` matches anything, and the prefix and suffix of its name. If
/// several files match, the largest is used.
type Kind = (&'static str, &'static str, &'static str);

/// The position of a byte in a file.
#[derive(Clone, Copy, Debug)]
enum BytePosition {
    At(u64),
    Middle,
    Last,
    /// This many bytes before the end of the written data in a preallocated file.
    BeforeWrittenEnd(u64),
    /// In the length field of the last record of a RocksDB manifest.
    LastRecordLength,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fsck {
    Damaged,
    /// A crash could explain the damage, and the next start repairs it.
    Repairable,
    /// `fsck` does not check the byte, or considers it valid.
    Sound,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpectedOutcome {
    /// The node stops, and the log line that reports this contains the text.
    Stops(&'static str),
    /// The node stays up without the root key, serves no reads, and logs the cause. Shares of other nodes
    /// would be enough to recover.
    StaysSealed,
    /// All data is read back as written.
    Serves,
}

const IDENTITY: Kind = ("", "node", "");
const VAULT: Kind = ("", "vault", "");
const SEALED: Kind = ("log", "seg-0000000000000001", ".log");
const ACTIVE: Kind = ("log", "seg-0000000000000002", ".log");
const PREPARED: Kind = ("log", "seg-", ".next");
const FORMAT: Kind = ("state/*", "FORMAT", "");
const CURRENT: Kind = ("state/*/state", "CURRENT", "");
const DATABASE_ID: Kind = ("state/*/state", "IDENTITY", "");
const DATABASE_LOG: Kind = ("state/*/state", "LOG", "");
/// Uses a group without a snapshot, because a snapshot may share the file.
const DATABASE_OPTIONS: Kind = ("state/group-0/state", "OPTIONS-", "");
const DATABASE_MANIFEST: Kind = ("state/*/state", "MANIFEST-", "");
const TABLE: Kind = ("state/*/state", "", ".sst");
const SNAPSHOT: Kind = ("state/*/snapshots/*", "MANIFEST", "");
const SNAPSHOT_CURRENT: Kind = ("state/*/snapshots/*/state", "CURRENT", "");
const SNAPSHOT_MANIFEST: Kind = ("state/*/snapshots/*/state", "MANIFEST-", "");
const SNAPSHOT_OPTIONS: Kind = ("state/*/snapshots/*/state", "OPTIONS-", "");

/// The expected outcome of each flip. Damage that only `fsck` finds is in a snapshot, which exists for other
/// nodes and is verified when it is sent.
const CASES: &[(Kind, BytePosition, Fsck, ExpectedOutcome)] = &[
    (IDENTITY, Middle, Damaged, Stops("belongs to another node, realm")),
    // The two copies of the header.
    (VAULT, At(10), Repairable, Serves),
    (VAULT, At(4_096 + 10), Repairable, Serves),
    // The root's record, the bytes that it is encrypted under, and the record of a free slot.
    (VAULT, At(8_192 + 20), Damaged, Stops("the vault is damaged")),
    (VAULT, At(12_288 + 50), Damaged, StaysSealed),
    (VAULT, At(77_824 + 10), Damaged, Stops("the vault is damaged")),
    (VAULT, Last, Sound, Serves),
    (SEALED, At(0), Damaged, Stops("is damaged at byte 0")),
    (SEALED, Middle, Damaged, Stops(".log is damaged at byte")),
    (SEALED, Last, Damaged, Stops(".log is damaged at byte")),
    (ACTIVE, At(0), Damaged, Stops("is damaged at byte 0")),
    (ACTIVE, At(100), Damaged, Stops(".log is damaged at byte")),
    (
        ACTIVE,
        BeforeWrittenEnd(1 << 20),
        Damaged,
        Stops("later ones exist"),
    ),
    // A damaged last batch is indistinguishable from one torn by a crash. After a clean stop it holds
    // positions that other nodes also have. After a crash it may hold a vote or a message: see
    // docs/operations/disks.md.
    (ACTIVE, BeforeWrittenEnd(1), Repairable, Serves),
    (ACTIVE, Last, Repairable, Serves),
    (PREPARED, Middle, Sound, Serves),
    (FORMAT, Middle, Damaged, Stops("names a format")),
    (CURRENT, At(5), Damaged, Stops("CURRENT file corrupted")),
    (DATABASE_ID, Middle, Sound, Serves),
    (DATABASE_LOG, Middle, Sound, Serves),
    // In the file's leading comment.
    (DATABASE_OPTIONS, At(5), Sound, Serves),
    (DATABASE_MANIFEST, At(3), Damaged, Stops("checksum mismatch")),
    (DATABASE_MANIFEST, Middle, Damaged, Stops("Corruption")),
    (DATABASE_MANIFEST, Last, Damaged, Stops("checksum mismatch")),
    // RocksDB treats it as a record truncated by a crash and falls back to the previous state. Replaying the
    // log restores the rest.
    (DATABASE_MANIFEST, LastRecordLength, Sound, Serves),
    (TABLE, At(0), Damaged, Stops("group")),
    (TABLE, Middle, Damaged, Stops("group")),
    (TABLE, Last, Damaged, Stops("cannot open the state of group")),
    (SNAPSHOT, Middle, Damaged, Stops("a snapshot on disk is unusable")),
    (SNAPSHOT_CURRENT, At(5), Damaged, Serves),
    (SNAPSHOT_MANIFEST, Middle, Damaged, Serves),
    (SNAPSHOT_OPTIONS, Middle, Damaged, Serves),
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e18_flipped_byte_in_any_file_stops_the_node_or_is_harmless() {
    let world = World::start().await;
    let mut mismatches = Vec::new();
    for (kind, position, fsck, node) in CASES {
        let path = world.find(kind);
        let (at, actual_fsck) = world.flip(&path, *position, 1).await;
        let outcome = world.run().await;
        let fits = match (&outcome, node) {
            (NodeOutcome::Served, Serves) | (NodeOutcome::StayedSealed, StaysSealed) => true,
            (NodeOutcome::Stopped(logged), Stops(fragment)) => logged.contains(fragment),
            _ => false,
        };
        if actual_fsck != *fsck || !fits {
            mismatches.push(format!(
                "{kind:?} {position:?} (byte {at}): {actual_fsck:?}, {outcome:?}"
            ));
        }
    }
    let kinds: Vec<Kind> = CASES.iter().map(|(kind, ..)| *kind).collect();
    let mut random = Random::new();
    let mut stopped = 0;
    let flips = std::env::var("EUNOE_FLIPS").map_or(FLIPS_DEFAULT, |flips| flips.parse().unwrap());
    for _ in 0..flips {
        let path = world.find(random.pick(&kinds));
        let at = random.below(fs::metadata(world.slot().join(&path)).unwrap().len());
        let (at, fsck) = world.flip(&path, At(at), 1 << random.below(8)).await;
        eprintln!("{} byte {at}: {fsck:?}", path.display());
        // The only guarantee at an arbitrary offset is that reads are correct or the node stops.
        stopped += u64::from(matches!(world.run().await, NodeOutcome::Stopped(_)));
    }
    eprintln!("{flips} random flips stopped the node {stopped} times");
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

/// The node's behaviour, with the log line that gives the cause if it stopped.
#[derive(Debug)]
enum NodeOutcome {
    Served,
    Stopped(String),
    StayedSealed,
}

/// A stopped node with every kind of data. Each case damages a fresh copy.
struct World {
    cluster: Cluster,
    dir: TempDir,
    texts: BTreeMap<String, Vec<String>>,
}

impl World {
    async fn start() -> Self {
        let dir = tempfile::Builder::new().prefix("eunoe-flips-").tempdir().unwrap();
        let cluster = Cluster::start_with(Setup {
            nodes: 1,
            limits: LIMITS,
            arguments: URGENT_REKEYS_ONLY,
            data: BTreeMap::from([(NODE, dir.path().join("slot"))]),
            ..Setup::default()
        })
        .await;
        let texts = write(&cluster.client(TENANT).await).await;
        until_true("a snapshot exists", async || {
            let groups = cluster.status_of(NODE).await.groups;
            groups.iter().any(|group| group.snapshot > 0)
        })
        .await;
        cluster.stop().await;
        let world = Self { cluster, dir, texts };
        copy(&world.slot(), &world.pristine());
        world
    }

    /// The node's data directory.
    fn slot(&self) -> PathBuf {
        self.dir.path().join("slot")
    }

    /// The undamaged copy of the data.
    fn pristine(&self) -> PathBuf {
        self.dir.path().join("whole")
    }

    /// The largest file of a kind, relative to the data directory.
    fn find(&self, (dir, prefix, end): &Kind) -> PathBuf {
        let mut dirs = vec![PathBuf::new()];
        for part in dir.split('/').filter(|part| !part.is_empty()) {
            let below = dirs.iter().flat_map(|dir| match part {
                "*" => names(&self.pristine().join(dir))
                    .iter()
                    .map(|name| dir.join(name))
                    .collect(),
                part => vec![dir.join(part)],
            });
            dirs = below.collect();
        }
        let files = dirs.iter().flat_map(|dir| {
            let names = names(&self.pristine().join(dir)).into_iter();
            let fitting = names.filter(|name| name.starts_with(prefix) && name.ends_with(end));
            fitting.map(|name| dir.join(name)).collect::<Vec<_>>()
        });
        let files = files.filter(|path| self.pristine().join(path).is_file());
        let largest = files.max_by_key(|path| fs::metadata(self.pristine().join(path)).unwrap().len());
        largest.unwrap_or_else(|| panic!("no file matches {dir}/{prefix}…{end}"))
    }

    /// Damages one byte of a fresh copy. Returns the offset and the result of `fsck`.
    async fn flip(&self, path: &Path, position: BytePosition, mask: u8) -> (u64, Fsck) {
        fs::remove_dir_all(self.slot()).unwrap();
        copy(&self.pristine(), &self.slot());
        let file = self.slot().join(path);
        let at = self.offset(path, position).await;
        let open = OpenOptions::new().read(true).write(true).open(&file).unwrap();
        let mut byte = [0];
        open.read_exact_at(&mut byte, at).unwrap();
        open.write_all_at(&[byte[0] ^ mask], at).unwrap();
        let (sound, findings) = self.cluster.fsck(NODE).await;
        eprintln!("{} byte {at}: {findings}", path.display());
        assert_eq!(findings.contains("damaged "), !sound, "{findings}");
        let repairable = findings.contains("repairable ");
        match (sound, repairable) {
            (false, _) => (at, Damaged),
            (true, true) => (at, Repairable),
            (true, false) => (at, Sound),
        }
    }

    async fn offset(&self, path: &Path, position: BytePosition) -> u64 {
        let bytes = fs::read(self.slot().join(path)).unwrap();
        let end = bytes.len() as u64;
        match position {
            At(at) => at,
            Middle => end / 2,
            Last => end - 1,
            BeforeWrittenEnd(before) => self.written_end(path).await - before,
            LastRecordLength => last_record(&bytes) + 5,
        }
    }

    /// The offset at which a segment's records end.
    async fn written_end(&self, path: &Path) -> u64 {
        let (_, findings) = self.cluster.fsck(NODE).await;
        let name = path.file_name().unwrap().to_str().unwrap();
        let line = findings.lines().find(|line| line.contains(name)).unwrap();
        let (_, bytes) = line.split_once(" records in ").unwrap();
        bytes.trim_end_matches(" bytes").parse().unwrap()
    }

    /// Starts the node and reads back everything that was written.
    async fn run(&self) -> NodeOutcome {
        let log = self.cluster.node_dir(NODE).join("eunoed.log");
        fs::write(&log, "").unwrap();
        let (mut child, process) = self.cluster.start_as_child(NODE).await;
        let read = async {
            while self.read().await.is_err() {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        let sealed = async {
            while !fs::read_to_string(&log).unwrap().contains(SHARE_LOST) {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        let outcome = async {
            tokio::select! {
                status = child.wait() => {
                    assert_eq!(status.unwrap().code(), Some(1));
                    NodeOutcome::Stopped(exit_log_line(&self.cluster, NODE))
                }
                () = read => NodeOutcome::Served,
                () = sealed => NodeOutcome::StayedSealed,
            }
        };
        let outcome = tokio::time::timeout(WAIT_TIMEOUT, outcome).await;
        let outcome = outcome.expect("the node serves, reports its lost share, or stops");
        if !matches!(outcome, NodeOutcome::Stopped(_)) {
            process.signal(Signal::KILL);
            child.wait().await.unwrap();
        }
        outcome
    }

    /// Reads everything and asserts that it is correct. Returns an error if a read fails.
    async fn read(&self) -> Result<(), ClientError> {
        let mut context = self.cluster.context("platform", TENANT, None);
        context.timeouts.call = CALL_TIME;
        let client = connect(context).await;
        for (conversation, expected) in &self.texts {
            let mut pages = client.list_messages(MessageQuery::all(input::by_id(conversation), PURPOSE));
            let mut texts = Vec::new();
            while let Some(page) = pages.next_page().await? {
                texts.extend(page.messages.iter().map(text));
            }
            assert!(texts == *expected, "{conversation} has changed");
        }
        Ok(())
    }
}

/// Writes enough data to create every kind of file. Returns the texts of each conversation.
async fn write(client: &Client) -> BTreeMap<String, Vec<String>> {
    let mut texts = BTreeMap::new();
    for number in 0..CONVERSATIONS {
        let visitor = input::participant(ParticipantKind::Visitor, format!("visitor/{number}"));
        let request = input::support(format!("talk-{number}"), visitor.clone(), PURPOSE);
        let id = client.create_conversation(request).await.unwrap().conversation.id;
        let count = if number == 0 { MESSAGES_FIRST } else { MESSAGES };
        let conversation_texts: Vec<String> = (0..count)
            .map(|message| format!("{number}:{message:0>TEXT_BYTES$}"))
            .collect();
        for batch in conversation_texts.chunks(BATCH) {
            let messages: Vec<MessageInput> = batch
                .iter()
                .map(|text| input::text_message(&id, visitor.clone(), PURPOSE, text.clone()))
                .collect();
            for result in client.append_many(messages).await {
                result.unwrap();
            }
        }
        texts.insert(id, conversation_texts);
    }
    texts
}

fn text(message: &Message) -> String {
    match &message.parts[0].content {
        Some(part::Content::Text(text)) => text.clone(),
        _ => panic!("expected a text part"),
    }
}

/// The names in a directory, or none if it does not exist.
fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).into_iter().flatten();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.collect();
    names.sort();
    names
}

/// Copies a directory, preserving links, holes and permissions.
fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap();
    assert!(copied.success(), "failed to copy {}", from.display());
}

/// The offset of a manifest's last record. A record has 4 bytes of checksum, 2 of length, 1 of type, and the
/// content.
fn last_record(manifest: &[u8]) -> u64 {
    const HEAD_BYTES: usize = 7;
    let mut at = 0;
    let mut last = 0;
    while at + HEAD_BYTES < manifest.len() {
        last = at;
        at += HEAD_BYTES + usize::from(u16::from_le_bytes([manifest[at + 4], manifest[at + 5]]));
    }
    assert_eq!(at, manifest.len(), "the manifest has an unexpected format");
    last as u64
}
