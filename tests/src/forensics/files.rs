//! A copy of all files of a stopped node, and the unencrypted data in it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use eunoe_attack::{DecryptedKeys, Evidence, TreeCiphertexts};
use eunoe_core::control::{self, KeyState};
use eunoe_core::{Row, ScanRange, StateView, data};
use eunoe_crypto::{KeyKind, LeafName, Levels, PageId, SecretKey};
use eunoe_store::{RocksOptions, RocksStates, StateEngine as _, StateFactory as _};
use eunoe_types::{ConversationId, GroupId, Kid, Realm, Seq};
use tempfile::TempDir;

use crate::scan::files_below;

/// Row tag of the key state table, whose rows are not encrypted.
const KEY_STATE: u8 = 0x26;
/// A copy of a node's files in a temporary directory.
pub struct NodeCopy {
    dir: TempDir,
    realm: Realm,
    levels: Levels,
    keys: BTreeMap<Kid, Key>,
    evidence: Evidence,
}

/// The control group's record of a key.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The kind of data that erasing the key makes unreadable.
    pub kind: KeyKind,
    /// Its lifecycle state.
    pub state: KeyState,
    /// The leaf page that contains its record.
    pub page: PageId,
    /// The key whose erasure also erases this one.
    pub parent: Option<Kid>,
}

impl NodeCopy {
    /// Copies the files of a stopped node and reads all of the control group's data: log, state and
    /// snapshots.
    ///
    /// # Panics
    ///
    /// If the files cannot be read, or if the log does not reach back to the realm's creation, because the
    /// data would then be incomplete.
    pub fn from(node_dir: &Path) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("eunoe-carried-")
            .tempdir()
            .expect("create a temporary directory");
        copy_dir(node_dir, dir.path());
        let mut evidence = Evidence::new();
        for segment in files_below(&dir.path().join("log")) {
            evidence.add_file(&segment).expect("read the copied log");
        }
        let mut states = Evidence::new();
        let added = states.add_states(dir.path());
        added.expect("open the copied states");
        assert_eq!(states.unread().next(), None, "a state could not be opened");
        // If the log covers the states, it also covers rows that a state has overwritten or deleted but that
        // may remain in its files.
        assert!(
            evidence.sealed().includes(states.sealed()),
            "a state contains ciphertext that is in no logged command"
        );
        let (realm, levels, keys) = with_state(&dir.path().join("state"), read_plaintext_rows);
        Self {
            dir,
            realm,
            levels,
            keys,
            evidence,
        }
    }

    /// The directory of the copy.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// All keys that the realm ever had.
    pub fn keys(&self) -> &BTreeMap<Kid, Key> {
        &self.keys
    }

    /// All ciphertext that was found.
    pub fn sealed(&self) -> &TreeCiphertexts {
        self.evidence.sealed()
    }

    /// Decrypts as much of the ciphertext as these roots allow.
    pub fn decrypt_with(&self, roots: &[SecretKey]) -> DecryptedKeys {
        let roots: Vec<&SecretKey> = roots.iter().collect();
        DecryptedKeys::from_sealed(self.realm, self.levels, self.sealed(), &roots)
    }
}

/// The roots that can be reconstructed from the vaults of these nodes.
///
/// # Panics
///
/// If a vault cannot be opened.
pub fn roots(copies: &[NodeCopy]) -> Vec<SecretKey> {
    let mut evidence = Evidence::new();
    for node in copies {
        let added = evidence.add_vault(&node.dir().join("vault"));
        added.expect("add the copied vault");
    }
    assert_eq!(
        evidence.unread().next(),
        None,
        "a copied vault could not be opened"
    );
    evidence
        .roots()
        .found()
        .into_iter()
        .map(|root| root.key)
        .collect()
}

/// The encrypted content of a conversation's messages, as stored on a stopped node.
///
/// # Panics
///
/// If the node's files cannot be read.
pub fn envelopes(node_dir: &Path, data_groups: u32, id: ConversationId) -> Vec<Vec<u8>> {
    let dir = tempfile::tempdir().expect("create a temporary directory");
    copy_dir(&node_dir.join("state"), dir.path());
    let states = RocksStates::new(dir.path(), &RocksOptions::default()).expect("open the copied states");
    let state = states
        .open(id.shard().group(data_groups))
        .expect("open the data group's state");

    let messages = data::messages(
        &state.view(),
        &id,
        Seq(1),
        Seq(u64::MAX),
        false,
        usize::MAX,
        usize::MAX,
    );
    let messages = messages.expect("read the messages").into_iter();
    messages
        .flat_map(|(_, message)| message.sections)
        .map(|section| section.envelope)
        .collect()
}

/// Copies all files under a directory into another directory.
///
/// # Panics
///
/// If a file cannot be copied.
pub fn copy_dir(from: &Path, to: &Path) {
    for file in files_below(from) {
        let relative = file
            .strip_prefix(from)
            .expect("the file is under the source directory");
        copy(&file, &to.join(relative));
    }
}

fn copy(from: &Path, to: &Path) {
    let dir = to.parent().expect("the file has a parent directory");
    fs::create_dir_all(dir).expect("create a directory");
    fs::copy(from, to).expect("copy a file of a stopped node");
}

fn with_state<T>(root: &Path, read: impl FnOnce(&dyn StateView) -> T) -> T {
    let states = RocksStates::new(root, &RocksOptions::default()).expect("open the copied states");
    let state = states
        .open(GroupId::CONTROL)
        .expect("open the control group's state");
    read(&state.view())
}

fn rows_of(view: &dyn StateView, from: &[u8], to: &[u8]) -> Vec<Row> {
    let range = ScanRange {
        from,
        to,
        backward: false,
        rows_max: usize::MAX,
        bytes_max: usize::MAX,
    };
    view.scan(&range).expect("scan the state")
}

fn read_plaintext_rows(view: &dyn StateView) -> (Realm, Levels, BTreeMap<Kid, Key>) {
    let genesis = control::genesis(view)
        .expect("read the genesis row")
        .expect("the realm exists");
    let levels = Levels::new(genesis.levels).expect("valid key tree depth");
    let rows = rows_of(view, &[KEY_STATE], &[KEY_STATE + 1]);
    let keys = rows.iter().map(|(key, _)| {
        let kid = Kid(key[1..].try_into().expect("valid key id"));
        let row = control::key_state(view, &kid)
            .expect("read the key state")
            .expect("the key exists");
        let key = Key {
            kind: KeyKind::from_tag(row.kind).expect("valid key kind"),
            state: row.state,
            page: levels.leaf(&LeafName::Key(kid)),
            parent: row.parent,
        };
        (kid, key)
    });
    (genesis.realm, levels, keys.collect())
}
