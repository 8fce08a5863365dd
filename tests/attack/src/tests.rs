mod world;

use eunoe_core::control::{KeyState, RootCommitments};
use eunoe_crypto::{Entropy as _, OsEntropy, SecretKey, root_commitment, sub_key_commitment};
use eunoe_store::{RocksOptions, RocksStates, StateFactory as _};
use eunoe_types::GroupId;

use crate::{DecryptedKeys, Dump, Evidence, MemoryKeys, Report, Stage, entries};
use world::{CONVERSATION, EDITED, FILE_CONTENT, NAME, SECRET, SUBJECT, World, fresh};

const TRIALS: u64 = 1_000_000;

/// Reports what these roots can decrypt. The subject counts as erased if the evidence records that.
fn read(evidence: &Evidence, roots: &[&SecretKey]) -> Report {
    let memory = MemoryKeys {
        roots: roots.iter().map(|root| root.duplicate()).collect(),
        ..MemoryKeys::default()
    };
    Report::of(evidence, &memory, true, &[]).expect("an attack")
}

fn texts(report: &Report) -> Vec<&str> {
    report.texts.iter().map(|text| text.text.as_str()).collect()
}

#[test]
fn with_the_root_everything_is_read_and_without_it_nothing() {
    let (world, first) = World::new();
    let evidence = world.evidence(&[&first]);
    let report = read(&evidence, &[&first.root]);
    let messages = report.messages["unknown"];
    let names = report.names["unknown"];
    assert_eq!(
        (messages.read, messages.unread, names.read, names.unread),
        (1, 0, 2, 0)
    );
    assert_eq!(texts(&report), [SECRET, "a title", "a reference", NAME]);
    assert_eq!(report.keys["unknown"].read, 4);
    assert_eq!(
        (report.roots[0].epoch, report.texts[0].conversation.len()),
        (Some(0), 32)
    );

    for nothing in [&[][..], &[&fresh()]] {
        let report = read(&evidence, nothing);
        let messages = report.messages["unknown"];
        let names = report.names["unknown"];
        assert_eq!(
            (messages.read, messages.unread, names.read, names.unread),
            (0, 1, 0, 2)
        );
        assert_eq!((report.keys["unknown"].read, report.texts.len()), (0, 0));
    }
}

#[test]
fn erased_content_is_readable_only_with_the_previous_root() {
    let (mut world, first) = World::new();
    let second = world.epoch(1, &[SUBJECT]);
    let mut evidence = world.evidence(&[&first, &second]);
    for kid in evidence.keys.keys().copied().collect::<Vec<_>>() {
        evidence.add_key_state(kid, KeyState::Active);
    }
    evidence.add_key_state(SUBJECT, KeyState::Erased { epoch: 0 });
    evidence.add_key_state(SUBJECT, KeyState::Active);

    let report = read(&evidence, &[&second.root]);
    assert_eq!((report.keys["erased"].read, report.keys["erased"].unread), (0, 1));
    assert_eq!((report.keys["active"].read, report.keys["active"].unread), (3, 0));
    assert_eq!((report.messages["erased"].unread, report.texts.len()), (1, 0));
    for roots in [&[&first.root][..], &[&second.root, &first.root]] {
        let report = read(&evidence, roots);
        assert_eq!(
            (report.keys["erased"].read, report.messages["erased"].read),
            (1, 1)
        );
        assert!(texts(&report).contains(&SECRET));
    }
}

#[test]
fn edits_and_attachments_are_unreadable_once_a_key_is_erased() {
    let (mut world, first) = World::new();
    world.attach_and_edit();
    let second = world.epoch(1, &[SUBJECT]);
    let evidence = world.evidence(&[&first, &second]);
    // Positive control: the texts are present, including the one that the edit replaced.
    let report = read(&evidence, &[&first.root]);
    assert_eq!(
        (
            report.attachments["unknown"].read,
            report.messages["unknown"].read
        ),
        (1, 1)
    );
    for text in [SECRET, EDITED, FILE_CONTENT] {
        assert!(texts(&report).contains(&text), "{text}");
    }
    let report = read(&evidence, &[&second.root]);
    assert_eq!(
        (
            report.attachments["unknown"].unread,
            report.messages["unknown"].unread
        ),
        (1, 1)
    );
    assert!(report.texts.is_empty());
}

#[test]
fn evidence_that_names_no_realm_is_an_error() {
    assert!(Report::of(&Evidence::new(), &MemoryKeys::default(), false, &[]).is_err());
}

#[test]
fn entries_are_found_at_any_offset_unless_truncated() {
    let (world, _) = World::new();
    let segment = world.segment();
    let noise = |bytes: usize| {
        let mut noise = vec![0; bytes];
        OsEntropy.fill(&mut noise).expect("randomness");
        noise
    };
    let mut evidence = Evidence::new();
    let half = &segment[..segment.len() - 1];
    entries::search(
        &mut evidence,
        &[&noise(333), &segment[..], &noise(7), half].concat(),
    );
    // The last entry of the second copy is truncated.
    assert_eq!(evidence.counts.log_entries, 4 + 3);
    assert_eq!(evidence.contents.messages(), 1);
    assert!(evidence.contents.conversations.contains_key(&CONVERSATION));
    assert_eq!(evidence.sealed.count().1, 4);
}

/// Random bytes with `key` at offset `at`.
fn dump_with(key: &SecretKey, at: usize) -> Vec<u8> {
    let mut dump = vec![0; 4_096];
    OsEntropy.fill(&mut dump).expect("randomness");
    dump[at..at + 32].copy_from_slice(key.expose());
    dump
}

/// The keys found in a dump, starting with no known keys.
fn search_dump(evidence: &Evidence, dump: &[u8], trials: u64) -> MemoryKeys {
    let mut found = MemoryKeys::default();
    for stage in [Stage::Roots, Stage::Pages] {
        let opened = DecryptedKeys::from(evidence, &[], &found).expect("a realm");
        let mut search = Dump::new(evidence, &opened, stage, trials).expect("a realm");
        search.search(dump, &mut found);
    }
    found
}

#[test]
fn a_root_and_a_record_key_are_found_at_any_byte_of_a_memory() {
    let (mut world, first) = World::new();
    let second = world.epoch(1, &[SUBJECT]);
    let evidence = world.evidence(&[&first, &second]);
    for at in [0, 1_001, 4_096 - 32] {
        let found = search_dump(&evidence, &dump_with(&first.root, at), 0);
        assert_eq!(found.counts(), (1, 0, 0, 0));
        assert!(found.roots[0].matches(&first.root));
        let found = search_dump(&evidence, &dump_with(world.key(SUBJECT), at), 0);
        assert_eq!(found.counts(), (0, 0, 0, 1));
    }
    let found = search_dump(&evidence, &dump_with(&fresh(), 5), 0);
    assert_eq!(found.counts(), (0, 0, 0, 0));
    assert_eq!(found.stats.windows, 4_096 - 31);
    assert!(found.stats.candidates > 3_000 && found.stats.page_trials == 0);

    // One record key cannot decrypt content that needs three more, but the root can.
    let with_key = search_dump(&evidence, &dump_with(world.key(SUBJECT), 8), 0);
    let report = Report::of(&evidence, &with_key, true, &[]).expect("an attack");
    assert_eq!((report.keys["unknown"].read, report.texts.len()), (1, 0));
    let with_root = search_dump(&evidence, &dump_with(&first.root, 9), 0);
    let report = Report::of(&evidence, &with_root, true, &[]).expect("an attack");
    assert!(texts(&report).contains(&SECRET));
}

#[test]
fn sub_keys_in_memory_reconstruct_the_root_when_all_are_found() {
    let (world, first) = World::new();
    let mut evidence = world.evidence(&[]);
    // Three sub-keys whose XOR is the root.
    let one = fresh();
    let other = fresh();
    let mut last = *first.root.expose();
    for (byte, (one, other)) in last.iter_mut().zip(one.expose().iter().zip(other.expose())) {
        *byte ^= one ^ other;
    }
    let parts = [one, other, SecretKey::from_bytes(&last)];
    let commitments = RootCommitments {
        root_commit: root_commitment(&first.root),
        sub_keys: parts.iter().map(sub_key_commitment).collect(),
        stored_by: Vec::new(),
    };
    evidence.add_root_commitments(&commitments, Some(0));
    let dumps = parts.each_ref().map(|part| dump_with(part, 77));
    let two = search_dump(&evidence, &dumps[..2].concat(), 0);
    assert_eq!(two.counts(), (0, 2, 0, 0));
    assert!(
        Report::of(&evidence, &two, true, &[])
            .expect("an attack")
            .texts
            .is_empty()
    );
    let all = search_dump(&evidence, &dumps.concat(), 0);
    assert_eq!(all.counts(), (0, 3, 0, 0));
    let report = Report::of(&evidence, &all, true, &[]).expect("an attack");
    assert_eq!(report.roots[0].from, "shares");
    assert!(texts(&report).contains(&SECRET));
}

#[test]
fn aligned_page_key_is_found_and_decrypts_its_page() {
    let (mut world, first) = World::new();
    let second = world.epoch(1, &[SUBJECT]);
    let evidence = world.evidence(&[&first, &second]);
    let found = search_dump(&evidence, &dump_with(&first.leaf_key, 800), TRIALS);
    assert_eq!(found.counts(), (0, 0, 1, 0));
    let report = Report::of(&evidence, &found, true, &[]).expect("an attack");
    assert_eq!(report.keys["unknown"].read, 1);

    // A node may hold the derived key that encrypts the top page instead of the root itself.
    let derived = SecretKey::derive("eunoe v1 page", first.root.expose());
    let found = search_dump(&evidence, &dump_with(&derived, 80), TRIALS);
    assert_eq!(found.counts(), (0, 0, 1, 0));
    let report = Report::of(&evidence, &found, true, &[]).expect("an attack");
    assert!(texts(&report).contains(&SECRET));

    let bounded = search_dump(&evidence, &dump_with(&first.leaf_key, 800), 10);
    assert_eq!(bounded.counts(), (0, 0, 0, 0));
    assert!(bounded.stats.page_trials <= 2 * 10 && bounded.stats.page_trials_left_out > 0);
}

#[test]
fn database_of_a_backup_set_is_opened() {
    let node = tempfile::tempdir().expect("a directory");
    let backups = tempfile::tempdir().expect("a directory");
    let states = RocksStates::new(node.path(), &RocksOptions::default()).expect("an engine");
    drop(states.open(GroupId(1)).expect("a state"));
    let set = backups.path().join("data/set");
    std::fs::create_dir_all(&set).expect("a directory");
    std::fs::rename(node.path().join("group-1/state"), set.join("group-1")).expect("the same file system");
    let mut evidence = Evidence::new();
    evidence.add_dir(backups.path(), false).expect("readable");
    assert_eq!((evidence.counts.states, evidence.unread.len()), (1, 0));
}
