//! Where keys reside in memory, and how long they count as held.

#[path = "it/support/mod.rs"]
mod support;

use std::assert_matches;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::time::Duration;
use std::{hint, thread};

use eunoe_core::control::{self, Reply};
use eunoe_crypto::{MetaPage, PageId, SecretKey, Tree};
use eunoe_keyring::{EpochPlan, KeyringError, Reconciled, sharing_params};
use eunoe_types::ConversationId;
use support::epoch::{Staged, copy, epoch, prepared, sharing};
use support::people::tenant;
use support::small_realm::SmallRealm;
use support::{REALM, arena, tenant_id};

/// Needles are stored masked, so that a search does not find the needle itself.
const MASK: u8 = 0xa5;
const CHUNK_BYTES: usize = 1 << 16;

fn masked(key: &SecretKey) -> [u8; 32] {
    key.expose().map(|byte| byte ^ MASK)
}

struct Mapping {
    from: u64,
    to: u64,
    is_key_memory: bool,
}

/// The writable mappings of this process, except the stack that the test runs on.
fn mappings() -> Vec<Mapping> {
    let on_stack = 0u8;
    let here = (&raw const on_stack).addr() as u64;
    let smaps = fs::read_to_string("/proc/self/smaps").expect("procfs");
    let mut found = Vec::new();
    let mut open = None;
    for line in smaps.lines() {
        let mut fields = line.split_ascii_whitespace();
        let first = fields.next().unwrap_or_default();
        if let Some((from, to)) = first.split_once('-') {
            let hex = |text| u64::from_str_radix(text, 16).ok();
            let access = fields.next().unwrap_or_default();
            let range = hex(from).zip(hex(to)).filter(|_| access.starts_with("rw"));
            open = range.filter(|(from, to)| !(*from..*to).contains(&here) && !line.contains("[stack]"));
        } else if let (Some((from, to)), Some(flags)) = (open, line.strip_prefix("VmFlags:")) {
            let has = |flag| flags.split_ascii_whitespace().any(|known| known == flag);
            let is_key_memory = has("lo") && has("dd");
            found.push(Mapping {
                from,
                to,
                is_key_memory,
            });
        }
    }
    found
}

/// Counts the occurrences of `needle` in key memory and elsewhere.
fn search(needle: &[u8; 32]) -> (usize, usize) {
    let memory = File::open("/proc/self/mem").expect("procfs");
    let mut chunk = vec![0; CHUNK_BYTES + needle.len() - 1];
    let own = chunk.as_ptr().addr() as u64;
    let own = own..own + chunk.len() as u64;
    let mut inside = 0;
    let mut outside = 0;
    for mapping in mappings() {
        let mut at = mapping.from;
        while at < mapping.to {
            let bytes = chunk.len().min((mapping.to - at) as usize);
            let read = memory.read_at(&mut chunk[..bytes], at).unwrap_or(0);
            for (offset, part) in chunk[..read].windows(needle.len()).enumerate() {
                let is_it = part
                    .iter()
                    .zip(needle)
                    .all(|(byte, masked)| byte ^ MASK == *masked);
                // The read buffer is itself part of this process's memory.
                if is_it && !own.contains(&(at + offset as u64)) {
                    *(if mapping.is_key_memory {
                        &mut inside
                    } else {
                        &mut outside
                    }) += 1;
                }
            }
            at += CHUNK_BYTES as u64;
        }
    }
    // Wipe the buffer, or the next search would find this copy.
    chunk.fill(0);
    hint::black_box(&chunk);
    (inside, outside)
}

#[test]
fn top_level_keys_exist_only_in_locked_undumpable_memory() {
    let world = SmallRealm::new();
    let encoded = world.root.encode();
    let bytes: &[u8; 32] = encoded.expose()[2..].try_into().expect("32 bytes");
    let root = masked(&SecretKey::from_bytes(bytes));
    let top = masked(&SecretKey::derive("eunoe v1 page", bytes));
    let meta = control::page(
        &world.cluster.rows,
        control::PageName {
            tree: 0,
            level: 0,
            index: 0,
        },
    );
    let meta = meta.expect("reads").expect("every realm has a meta page");
    let (_, meta) = MetaPage::open(&world.root.page_keys(), REALM, &meta).expect("opens");
    let locators = masked(&meta.locator_root);
    drop((encoded, meta));
    for needle in [&root, &locators] {
        let (inside, outside) = search(needle);
        assert!(inside > 0, "the search finds a key that is present");
        assert_eq!(outside, 0, "a key is in memory that can be swapped or dumped");
    }
    // The key that decrypts the top pages is derived on demand and then wiped.
    assert_eq!(search(&top), (0, 0));
    drop(world);
    assert_eq!((search(&root), search(&locators)), ((0, 0), (0, 0)));
}

#[test]
fn rekey_leaves_no_copies_of_new_page_keys() {
    /// More entries than fit in one node of the map.
    const PAGES: usize = 12;
    let mut world = SmallRealm::new();
    let plan = EpochPlan {
        keys: Vec::new(),
        pages: (0..PAGES as u32).map(|page| (Tree::Key.tag(), page)).collect(),
    };
    let keys = world.keys();
    let params = sharing_params(&sharing()).expect("valid sharing parameters");
    let rows = &world.cluster.rows;
    let next_epoch = keys.prepare_epoch(rows, &plan, 1, params, &arena(), &mut world.entropy);
    let mut staged = Staged::of(1, next_epoch.expect("prepares"));
    let fresh = staged.children(PageId::top(Tree::Key).child(0));
    let needles: Vec<_> = (0..PAGES).map(|slot| masked(fresh.key(slot))).collect();
    drop(fresh);
    for (page, needle) in needles.iter().enumerate() {
        assert_eq!(search(needle), (0, 0), "the key of page {page}");
    }
}

#[test]
fn keys_of_a_former_root_count_as_held_by_any_owner() {
    let mut world = SmallRealm::new();
    for holder in 0..4 {
        let keys = world.keys();
        let rows = &world.cluster.rows;
        let refs = world.refs(0);
        let held: Box<dyn std::any::Any> = match holder {
            0 => Box::new(tenant(&world.cluster, &keys, &tenant_id())),
            1 => Box::new(
                keys.key(rows, world.people[0])
                    .expect("reads")
                    .expect("the key exists"),
            ),
            2 => Box::new(
                keys.content_key(rows, &refs)
                    .expect("reads")
                    .expect("the key exists"),
            ),
            _ => {
                let chat = ConversationId(world.chats[0].0);
                Box::new(
                    keys.conversation(rows, &chat)
                        .expect("reads")
                        .expect("the key exists"),
                )
            }
        };
        drop(keys);
        epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
        let now = control::epoch(&world.cluster.rows)
            .expect("reads")
            .expect("genesis is applied");
        assert!(
            !world.keyring.former_is_gone(&now),
            "holder {holder} is not counted"
        );
        drop(held);
        assert!(world.keyring.former_is_gone(&now), "holder {holder}");
    }
}

#[test]
fn lookup_that_sees_the_next_epoch_waits_for_its_keys() {
    let mut world = SmallRealm::new();
    let stale = world.keys();
    let (attempt, next_epoch) = prepared(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    for chunk in &next_epoch.chunks {
        assert_eq!(world.cluster.propose(chunk), Reply::Done);
    }
    let held = world.keyring.expect_root(0).unwrap();
    world
        .keyring
        .keep_next(copy(next_epoch.dealt.root()), held)
        .unwrap();
    world.cluster.switch(
        attempt,
        next_epoch.digest,
        support::epoch::commitments(&next_epoch.dealt),
    );
    let keyring = &world.keyring;
    let rows = &world.cluster.rows;
    let person = world.people[0];
    assert_matches!(stale.key(rows, world.people[1]), Err(KeyringError::StaleRoot));
    let timed_out = keyring.wait_for_replacement(&stale, Duration::ZERO);
    assert!(matches!(timed_out, Err(KeyringError::StaleRoot)));
    thread::scope(|scope| {
        let waiting = scope.spawn(|| keyring.wait_for_replacement(&stale, Duration::from_mins(1)));
        assert_eq!(keyring.reconcile(rows).expect("reads"), Reconciled::Switched);
        let keys = waiting.join().expect("ends").expect("keys");
        assert!(keys.key(rows, person).expect("reads").is_some());
    });
    // A sealed keyring has no keys to wait for.
    let last = world.keyring.unsealed().expect("unsealed");
    world.keyring.seal();
    let sealed = world.keyring.wait_for_replacement(&last, Duration::from_mins(1));
    assert!(matches!(sealed, Err(KeyringError::Sealed)));
}
