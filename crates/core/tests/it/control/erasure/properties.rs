//! Invariants of every history of erasures and epochs, regardless of the proposer.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::{
    self, Command, ControlMachine, ErasureState, KeyOutcome, KeyState, KeyStateRow, Reply, Stage,
    chunk_digest,
};
use eunoe_types::{ErasureId, Kid, NodeId, TimeMs};
use proptest::prelude::*;

use super::exposure_model::ExposureModel;
use crate::control::generate::history;
use crate::support::{Rows, run_from};

const LEAF_ROW: u8 = 0x23;
const STAGED_PAGE: u8 = 0x24;
const KEY_STATE: u8 = 0x26;
const PAGE_GENERATION: u8 = 0x2a;
const KEY_CHILD: u8 = 0x2b;
const FENCED: u8 = 0x2c;
const ERASURE: u8 = 0x2d;
const FROZEN: u8 = 0x30;
const EXPAND: u8 = 0x33;
const PENDING: u8 = 0x34;
const REKEYED: u8 = 0x35;
const DESTROYED: u8 = 0x37;

/// Returns the keys of a table, without the table byte.
fn table(rows: &Rows, table: u8) -> Vec<Vec<u8>> {
    let inside = rows.0.range(vec![table]..vec![table + 1]);
    inside.map(|(key, _)| key[1..].to_vec()).collect()
}

fn id<const N: usize>(bytes: &[u8]) -> [u8; N] {
    bytes.try_into().expect("the id has the expected length")
}

fn keys(rows: &Rows) -> BTreeMap<Kid, KeyStateRow> {
    let kids = table(rows, KEY_STATE);
    let known = kids.iter().map(|kid| Kid(id(kid)));
    known
        .map(|kid| (kid, key(rows, &kid).expect("is listed")))
        .collect()
}

fn key(rows: &Rows, kid: &Kid) -> Option<KeyStateRow> {
    control::key_state(rows, kid).expect("decodes")
}

fn erasures(rows: &Rows) -> BTreeMap<ErasureId, control::ErasureRow> {
    let ids = table(rows, ERASURE);
    let known = ids.iter().map(|bytes| ErasureId(id(bytes)));
    known
        .map(|id| {
            (
                id,
                control::erasure(rows, &id).expect("decodes").expect("is listed"),
            )
        })
        .collect()
}

/// Applies a history one command at a time. `check` receives the state before, the command, its reply and the
/// state after.
fn check_each_step(
    commands: &[Command<'_>],
    mut check: impl FnMut(&Rows, &Command<'_>, &Reply, &Rows) -> Result<(), TestCaseError>,
) -> Result<(), TestCaseError> {
    let mut rows = Rows::default();
    for (index, command) in (1u64..).zip(commands) {
        let before = rows.clone();
        let answer = run_from(&ControlMachine, &mut rows, &[command.encode()], 1, index).remove(0);
        let reply = Reply::decode(&answer.reply).expect("a reply decodes");
        check(&before, command, &reply, &rows)?;
    }
    Ok(())
}

fn is_reinstating(rows: &Rows, id: &ErasureId) -> bool {
    let row = control::erasure(rows, id).expect("decodes").expect("exists");
    matches!(row.state, ErasureState::Cancelling { .. })
}

/// Returns the erasure that has fenced a key, if a later request may take the key over: it still waits, and the key is
/// not its target.
fn waiting_donor(rows: &Rows, kid: &Kid) -> Option<ErasureId> {
    let KeyState::Fenced { erasure, .. } = key(rows, kid)?.state else {
        return None;
    };
    let row = control::erasure(rows, &erasure)
        .expect("decodes")
        .expect("exists");
    (row.is_waiting() && row.target != *kid).then_some(erasure)
}

fn hold_s(rows: &Rows, id: &ErasureId) -> u32 {
    let row = control::erasure(rows, id).expect("decodes").expect("exists");
    row.hold_s
}

proptest! {
    #[test]
    fn key_state_only_advances_unless_its_erasure_is_cancelled(commands in history()) {
        check_each_step(&commands, |before, command, _, after| {
            for (kid, was) in keys(before) {
                let now = key(after, &kid).expect("a key's row is never deleted");
                prop_assert_eq!((now.kind, now.commit, now.key_commit), (was.kind, was.commit, was.key_commit));
                match (was.state, now.state) {
                    (same, other) if same == other => prop_assert_eq!(was.parent, now.parent),
                    (KeyState::Active, KeyState::Fenced { .. }) => prop_assert_eq!(was.parent, now.parent),
                    (KeyState::Fenced { erasure, .. }, KeyState::Active) => {
                        let by_command = matches!(command, Command::CancelErasure(cancel) if cancel.id == erasure);
                        prop_assert!(by_command || is_reinstating(before, &erasure));
                        prop_assert_eq!(was.parent, now.parent);
                    }
                    (KeyState::Fenced { erasure, .. }, KeyState::Fenced { erasure: later, .. }) => {
                        let is_taken_over = waiting_donor(before, &kid).is_some()
                            && hold_s(after, &later) <= hold_s(before, &erasure);
                        prop_assert!(
                            is_taken_over || is_reinstating(before, &erasure),
                            "a fenced key moved to another erasure"
                        );
                        prop_assert_eq!(was.parent, now.parent);
                    }
                    (KeyState::Fenced { .. }, KeyState::Erased { epoch }) => {
                        let ended = control::epoch(before).expect("decodes").expect("exists").epoch;
                        prop_assert_eq!(epoch, ended);
                    }
                    (was, now) => prop_assert!(false, "a key went from {was:?} to {now:?}"),
                }
            }
            Ok(())
        })?;
    }

    #[test]
    fn key_is_created_only_under_active_ancestors(commands in history()) {
        check_each_step(&commands, |_, command, reply, after| {
            let (Command::CreateKeys { keys, .. }, Reply::Keys(outcomes)) = (command, reply) else {
                return Ok(());
            };
            for (new, outcome) in keys.iter().zip(outcomes) {
                if *outcome != KeyOutcome::Created {
                    continue;
                }
                let mut above = new.parent;
                while let Some(kid) = above {
                    let row = key(after, &kid).expect("a parent exists");
                    prop_assert_eq!(row.state, KeyState::Active);
                    above = row.parent;
                }
            }
            Ok(())
        })?;
    }

    #[test]
    fn fenced_and_child_indexes_match_key_states(commands in history()) {
        check_each_step(&commands, |_, _, _, after| {
            let mut fenced = BTreeSet::new();
            let mut children = BTreeSet::new();
            for (kid, row) in keys(after) {
                if let KeyState::Fenced { index, .. } = row.state {
                    fenced.insert([&index.to_be_bytes()[..], &kid.0].concat());
                }
                if let Some(parent) = row.parent {
                    children.insert([parent.0, kid.0].concat());
                }
            }
            prop_assert_eq!(BTreeSet::from_iter(table(after, FENCED)), fenced);
            prop_assert_eq!(BTreeSet::from_iter(table(after, KEY_CHILD)), children);
            Ok(())
        })?;
    }

    #[test]
    fn erasure_counts_and_state_match_its_keys(commands in history()) {
        let mut taken: BTreeSet<(ErasureId, Kid)> = BTreeSet::new();
        check_each_step(&commands, |before, command, _, after| {
            let mut in_progress = BTreeSet::new();
            let all = keys(after);
            for (kid, row) in &all {
                if let KeyState::Fenced { erasure, .. } = row.state {
                    if let Some(donor) = waiting_donor(before, kid) {
                        taken.remove(&(donor, *kid));
                    }
                    taken.insert((erasure, *kid));
                }
            }
            let expanding = table(after, EXPAND);
            for (id, row) in erasures(after) {
                let fenced = |row: &&KeyStateRow| matches!(row.state, KeyState::Fenced { erasure, .. } if erasure == id);
                let left = all.values().filter(fenced).count() as u64;
                let open = expanding.iter().filter(|key| key.starts_with(&id.0)).count() as u64;
                let is_cancel = matches!(command, Command::CancelErasure(cancel) if cancel.id == id);
                let reinstated_immediately = if is_cancel { row.keys } else { 0 };
                let ever_fenced = taken.iter().filter(|(by, _)| *by == id).count() as u64;
                prop_assert_eq!(row.keys, ever_fenced.max(reinstated_immediately));
                prop_assert_eq!((row.left, row.expanding), (left, open));
                match row.state {
                    ErasureState::Requested | ErasureState::Deferred => prop_assert_eq!((row.keys, row.fenced.1), (0, 0)),
                    ErasureState::Fenced | ErasureState::Cancelling { .. } => {
                        prop_assert!(left > 0 && row.fenced.1 > 0);
                        in_progress.insert((row.fenced.1, id));
                    }
                    ErasureState::Cancelled { .. } => prop_assert_eq!(left + open, 0),
                    ErasureState::Rekeyed { .. } | ErasureState::Destroyed { .. } => {
                        prop_assert_eq!(left + open, 0);
                    }
                }
            }
            let listed: BTreeSet<_> = [Stage::Due, Stage::Held, Stage::Reinstating]
                .into_iter()
                .flat_map(|stage| control::erasures_in_progress(after, stage, None, usize::MAX).expect("reads"))
                .collect();
            prop_assert_eq!(listed, in_progress);
            Ok(())
        })?;
    }

    #[test]
    fn erasure_is_destroyed_only_when_its_old_roots_are_unrecoverable(commands in history()) {
        let mut reach = ExposureModel::default();
        check_each_step(&commands, |before, command, reply, after| {
            reach.observe(before, command, reply);
            let mut rekeyed = BTreeSet::new();
            let mut destroyed = BTreeSet::new();
            for (id, now) in erasures(after) {
                let was = control::erasure(before, &id).expect("decodes");
                let is_justified = |epoch: u64, full: Option<TimeMs>| {
                    reach.is_unrecoverable(epoch) && (full.is_none() || reach.is_fully_destroyed(epoch))
                };
                match (was.map(|row| row.state), now.state) {
                    (None, ErasureState::Requested | ErasureState::Fenced) => {}
                    (Some(was), now) if was == now => {}
                    (Some(ErasureState::Requested), ErasureState::Fenced) => {}
                    (
                        Some(ErasureState::Requested | ErasureState::Fenced | ErasureState::Cancelling { .. }),
                        ErasureState::Cancelling { .. } | ErasureState::Cancelled { .. },
                    ) => {}
                    (Some(ErasureState::Fenced), ErasureState::Rekeyed { epoch, .. }) => {
                        let current = control::epoch(after).expect("decodes").expect("exists").epoch;
                        prop_assert_eq!(epoch + 1, current);
                    }
                    (Some(ErasureState::Rekeyed { epoch, time }), ErasureState::Destroyed { epoch: last, rekeyed, full, .. }) => {
                        prop_assert_eq!((epoch, time), (last, rekeyed));
                        prop_assert!(is_justified(epoch, full));
                    }
                    (
                        Some(ErasureState::Destroyed { epoch, rekeyed, time, full: None, .. }),
                        ErasureState::Destroyed { epoch: e, rekeyed: r, time: t, full, .. },
                    ) => {
                        prop_assert_eq!((epoch, rekeyed, time), (e, r, t));
                        prop_assert!(is_justified(epoch, full));
                    }
                    (was, now) => prop_assert!(false, "an erasure went from {was:?} to {now:?}"),
                }
                match now.state {
                    ErasureState::Rekeyed { epoch, .. } => rekeyed.insert([&epoch.to_be_bytes()[..], &id.0].concat()),
                    ErasureState::Destroyed { epoch, full: None, .. } => {
                        destroyed.insert([&epoch.to_be_bytes()[..], &id.0].concat())
                    }
                    ErasureState::Requested
                    | ErasureState::Deferred
                    | ErasureState::Fenced
                    | ErasureState::Destroyed { .. }
                    | ErasureState::Cancelling { .. }
                    | ErasureState::Cancelled { .. } => false,
                };
            }
            prop_assert_eq!(BTreeSet::from_iter(table(after, REKEYED)), rekeyed);
            prop_assert_eq!(BTreeSet::from_iter(table(after, DESTROYED)), destroyed);
            Ok(())
        })?;
    }

    #[test]
    fn destroyed_keys_stay_unrecoverable(commands in history()) {
        let mut reach = ExposureModel::default();
        check_each_step(&commands, |before, command, reply, after| {
            reach.observe(before, command, reply);
            for (_, row) in erasures(after) {
                if let ErasureState::Destroyed { epoch, full, .. } = row.state {
                    prop_assert!(reach.is_unrecoverable(epoch));
                    prop_assert!(full.is_none() || reach.is_fully_destroyed(epoch));
                    let missing = control::missing_holders(after, &row).expect("reads");
                    prop_assert_eq!(missing.is_empty(), full.is_some());
                }
            }
            Ok(())
        })?;
    }

    #[test]
    fn holder_bounds_advance_only_by_attestation_or_evidence(commands in history()) {
        check_each_step(&commands, |before, command, _, after| {
            let current = control::epoch(after).expect("decodes").map_or(0, |row| row.epoch);
            let held = control::holders(after).expect("decodes");
            for (node, was) in control::holders(before).expect("decodes") {
                let now = held.iter().find(|(id, _)| *id == node).expect("a holder's row is never deleted").1;
                let attested = if let Command::AttestDestroyed(attested) = command && attested.node == node {
                    Some(attested.epoch)
                } else if let Command::Decommission(attested) = command && attested.node == node {
                    Some(control::HOLDS_NONE)
                } else {
                    None
                };
                for (was, now) in [(was.share, now.share), (was.memory, now.memory)] {
                    prop_assert!(now <= was || attested == Some(now));
                }
                let expired = if let Command::LeaseExpired(expired) = command && (expired.node, expired.boot) == (node, was.boot) {
                    Some(expired.epoch)
                } else {
                    attested
                };
                prop_assert!(now.memory_by_lease <= was.memory_by_lease || expired == Some(now.memory_by_lease));
                prop_assert!(now.retired || now.oldest() <= current);
                prop_assert!(now.retired == was.retired || (now.retired && attested == Some(control::HOLDS_NONE)));
            }
            Ok(())
        })?;
    }

    #[test]
    fn retired_holder_is_never_granted_a_root(commands in history()) {
        let mut retired = BTreeSet::new();
        check_each_step(&commands, |_, command, reply, after| {
            let recipients: Vec<NodeId> = match (command, reply) {
                (Command::StartEpoch(start), Reply::Done) => start.recipients.iter().map(|process| process.node).collect(),
                (Command::GrantRoot { process, .. }, Reply::Done) => vec![process.node],
                _ => Vec::new(),
            };
            prop_assert!(recipients.iter().all(|node| !retired.contains(node)));
            let holders = control::holders(after).expect("decodes");
            retired.extend(holders.iter().filter(|(_, row)| row.retired).map(|(node, _)| *node));
            Ok(())
        })?;
    }

    #[test]
    fn pages_are_frozen_only_for_the_attempt_in_progress(commands in history()) {
        check_each_step(&commands, |_, _, _, after| {
            let epoch = control::epoch(after).expect("decodes");
            let pending = control::pending_epoch(after).expect("decodes");
            let in_progress = epoch.as_ref().is_some_and(|row| row.pending.is_some());
            prop_assert_eq!(table(after, PENDING).len(), usize::from(in_progress));
            let named = pending.map_or_else(Vec::new, |list| list.pages);
            let frozen: Vec<_> = named.iter().map(|(tree, page)| [&[*tree][..], &page.to_be_bytes()].concat()).collect();
            // Compared as lists, which also checks that no page is listed twice.
            prop_assert_eq!(table(after, FROZEN), frozen);
            if !in_progress && epoch.is_some_and(|row| row.last_attempt > 0) {
                prop_assert!(table(after, STAGED_PAGE).is_empty(), "staged pages outlived their attempt");
            }
            Ok(())
        })?;
    }

    #[test]
    fn a_page_has_the_generation_of_the_attempt_that_replaced_it(commands in history()) {
        let mut replaced = BTreeMap::new();
        check_each_step(&commands, |before, command, reply, after| {
            if let (Command::SwitchEpoch(switch), Reply::Done) = (command, reply) {
                let list = control::pending_epoch(before).expect("decodes").expect("a re-key is in progress");
                replaced.extend(list.pages.iter().map(|page| (*page, switch.attempt)));
                let row = control::epoch(after).expect("decodes").expect("exists");
                prop_assert_eq!(row.attempt, u64::from(switch.attempt));
            } else {
                let count = |rows| control::epoch(rows).expect("decodes").map(|row| (row.epoch, row.attempt, row.root_commit));
                prop_assert!(count(before).is_none() || count(before) == count(after), "the epoch changed without a switch");
            }
            for ((tree, page), attempt) in &replaced {
                prop_assert_eq!(control::page_generation(after, *tree, *page).expect("decodes"), *attempt);
            }
            prop_assert_eq!(table(after, PAGE_GENERATION).len(), replaced.len());
            Ok(())
        })?;
    }

    #[test]
    fn sweeping_leaves_exactly_the_rows_of_generations_in_use(commands in history()) {
        check_each_step(&commands, |_, _, _, after| {
            let mut swept = after.clone();
            // Each command sweeps at least one page.
            for _ in 0..table(after, 0x31).len() {
                if !control::sweep_is_due(&swept).expect("reads") {
                    break;
                }
                run_from(&ControlMachine, &mut swept, &[Command::Sweep.encode()], 1, 1_000);
            }
            prop_assert!(!control::sweep_is_due(&swept).expect("reads"));
            let epoch = control::epoch(after).expect("decodes");
            let attempt = epoch.filter(|row| row.pending.is_some()).map(|row| row.last_attempt);
            let frozen = table(after, FROZEN);
            let in_use = |key: &Vec<u8>| {
                let generation = u32::from_be_bytes(id(&key[5..9]));
                let current = control::page_generation(after, key[0], u32::from_be_bytes(id(&key[1..5])));
                generation == current.expect("decodes")
                    || (Some(generation) == attempt && frozen.contains(&key[..5].to_vec()))
            };
            let expected: Vec<_> = table(after, LEAF_ROW).into_iter().filter(in_use).collect();
            prop_assert_eq!(table(&swept, LEAF_ROW), expected);
            Ok(())
        })?;
    }

    #[test]
    fn switch_installs_exactly_what_was_staged(commands in history()) {
        let mut staged: Vec<Vec<u8>> = Vec::new();
        check_each_step(&commands, |_, command, reply, after| {
            match (command, reply) {
                (Command::StartEpoch(_) | Command::AbortEpoch { .. }, Reply::Done) => staged.clear(),
                (Command::EpochChunk(_), Reply::Done) => staged.push(command.encode()),
                (Command::SwitchEpoch(switch), Reply::Done) => {
                    let digest = staged.iter().fold([0; 32], |digest, chunk| chunk_digest(&digest, chunk));
                    prop_assert_eq!(switch.digest, digest);
                    for chunk in staged.drain(..) {
                        let Ok(Command::EpochChunk(chunk)) = Command::decode(&chunk) else { panic!("expected a chunk") };
                        for row in chunk.rows {
                            let stored = control::leaf_row(after, row.tree, row.page, &row.tag).expect("reads");
                            prop_assert!(stored.is_some(), "a staged row is missing after the switch");
                        }
                        for page in chunk.pages {
                            let stored = control::page(after, page.name).expect("reads");
                            prop_assert!(stored.is_some(), "a staged page is missing after the switch");
                        }
                    }
                }
                _ => {}
            }
            Ok(())
        })?;
    }
}
