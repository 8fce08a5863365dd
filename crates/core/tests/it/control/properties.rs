//! Properties of the control machine: it is deterministic and idempotent, a rejection changes nothing, and
//! committed facts are never undone.

use eunoe_core::control::{
    self, Command, ControlMachine, ErasureState, KeyOutcome, NewKey, NodeState, Reply,
};
use eunoe_types::{KeyKind, NodeId};
use proptest::prelude::*;

use super::generate::{NODES, encoded, history};
use crate::support::{CommandOutput, Rows, run};

fn reply(answer: &CommandOutput) -> Reply {
    Reply::decode(&answer.reply).expect("a reply decodes")
}

/// Whether a command may confirm a two-person erasure of another key than a tenant's, which no node requests.
fn confirms_joinable_erasure(rows: &Rows, command: &Command<'_>) -> bool {
    let Command::RequestErasure(request) = command else {
        return false;
    };
    control::erasure(rows, &request.id)
        .expect("decodes")
        .is_some_and(|row| {
            row.state == ErasureState::Requested
                && (row.kind, row.target) != (KeyKind::Tenant.tag(), row.tenant)
        })
}

proptest! {
    #[test]
    fn batching_into_transactions_changes_nothing(commands in history(), batch in 1usize..20) {
        let mut one_by_one = Rows::default();
        let mut batched = Rows::default();
        let expected = run(&ControlMachine, &mut one_by_one, &encoded(&commands), 1);
        let answers = run(&ControlMachine, &mut batched, &encoded(&commands), batch);
        prop_assert_eq!(answers, expected);
        prop_assert_eq!(batched, one_by_one);
    }

    #[test]
    fn commands_round_trip(commands in history()) {
        for command in &commands {
            let bytes = command.encode();
            prop_assert_eq!(&Command::decode(&bytes), &Ok(command.clone()));
        }
    }

    #[test]
    fn rejection_writes_nothing_and_has_no_effects(commands in history()) {
        let mut rows = Rows::default();
        for command in encoded(&commands) {
            let before = rows.clone();
            let answers = run(&ControlMachine, &mut rows, &[command], 1);
            if matches!(reply(&answers[0]), Reply::Rejected(_)) {
                prop_assert_eq!(&rows, &before);
                prop_assert!(answers[0].effects.is_empty());
            }
        }
    }

    #[test]
    fn accepted_commands_notify_watchers_and_key_creation_only_names_its_keys(commands in history()) {
        let mut rows = Rows::default();
        for command in &commands {
            let answer = run(&ControlMachine, &mut rows, &encoded(std::slice::from_ref(command)), 1).remove(0);
            let is_done = !matches!(reply(&answer), Reply::Rejected(_));
            prop_assert_eq!(!answer.effects.is_empty(), is_done);
            if let Command::CreateKeys { keys, .. } = command && is_done {
                let created = eunoe_core::Effect::KeysChanged(keys.iter().map(|key| key.kid).collect());
                prop_assert_eq!(answer.effects, [created]);
            }
        }
    }

    #[test]
    fn creating_keys_in_a_batch_equals_creating_them_one_by_one(commands in history()) {
        let mut rows = Rows::default();
        for command in &commands {
            let mut one_by_one = rows.clone();
            let answer = run(&ControlMachine, &mut rows, &encoded(std::slice::from_ref(command)), 1).remove(0);
            let (Command::CreateKeys { time, keys }, Reply::Keys(outcomes)) = (command, reply(&answer)) else {
                continue;
            };
            // By design, a person who is followed by their conversation gets no key if that gets none.
            let is_refused_pair = |([parent, child], outcome): (&[NewKey<'_>; 2], &KeyOutcome)| { child.parent == Some(parent.kid) && child.kind == KeyKind::Conv.tag()
                    && *outcome != KeyOutcome::Created
            };
            if keys.array_windows().zip(&outcomes).any(is_refused_pair) {
                continue;
            }
            let single_key_command = |key: &NewKey<'static>| Command::CreateKeys { time: *time, keys: vec![key.clone()] };
            let each: Vec<_> = keys.iter().map(single_key_command).collect();
            let answers = run(&ControlMachine, &mut one_by_one, &encoded(&each), 1);
            let replies: Vec<_> = answers.iter().map(reply).collect();
            let expected: Vec<_> = outcomes.iter().map(|outcome| Reply::Keys(vec![*outcome])).collect();
            prop_assert_eq!(replies, expected);
            prop_assert_eq!(&one_by_one, &rows);
        }
    }

    #[test]
    fn immediately_repeated_command_changes_nothing(commands in history()) {
        let mut rows = Rows::default();
        for command in &commands {
            let bytes = encoded(std::slice::from_ref(command));
            // The row names only the first requester, so the second person's first retry joins the erasure.
            let confirmed = confirms_joinable_erasure(&rows, command)
                .then(|| reply(&run(&ControlMachine, &mut rows, &bytes, 1)[0]));
            let first = reply(&run(&ControlMachine, &mut rows, &bytes, 1)[0]);
            if let Some(confirmed) = confirmed {
                prop_assert_eq!(&first, &confirmed);
            }
            let mut repeated = rows.clone();
            let again = reply(&run(&ControlMachine, &mut repeated, &bytes, 1)[0]);
            match (command, first, again) {
                // The first two continue with the remaining work, and each report of a rolled-back vault
                // counts as a new one.
                (Command::ExpandErasure(_) | Command::Sweep | Command::VaultRolledBack(_), ..) => continue,
                (Command::CreateKeys { keys, .. }, Reply::Keys(first), Reply::Keys(again)) => {
                    for ((key, first), again) in keys.iter().zip(first).zip(&again) {
                        if first == KeyOutcome::Created {
                            prop_assert_eq!(*again, KeyOutcome::Exists);
                            prop_assert_eq!(
                                control::key_state(&repeated, &key.kid).expect("decodes"),
                                control::key_state(&rows, &key.kid).expect("decodes")
                            );
                        }
                    }
                    // Within one command, a key may precede its parent or the key that it replaces.
                    if again.contains(&KeyOutcome::Created) {
                        continue;
                    }
                }
                (Command::Genesis(_), Reply::Done, again) => {
                    prop_assert_eq!(again, Reply::Rejected(control::Rejection::GenesisDone));
                }
                (Command::RequestErasure(_), Reply::Erasure { id, .. }, again) => {
                    prop_assert_eq!(again, Reply::Erasure { id, created: false });
                }
                (Command::StartIncarnation(_), Reply::Done, again) => {
                    prop_assert_eq!(again, Reply::Rejected(control::Rejection::NodeIdUsed));
                }
                (Command::StartEpoch(_), Reply::Done, again) => {
                    prop_assert_eq!(again, Reply::Rejected(control::Rejection::WrongAttempt));
                }
                (Command::EpochChunk(_), Reply::Done, again) => {
                    prop_assert_eq!(again, Reply::Rejected(control::Rejection::WrongChunk));
                }
                (Command::SwitchEpoch(_) | Command::AbortEpoch { .. }, Reply::Done, again) => {
                    prop_assert_eq!(again, Reply::Rejected(control::Rejection::WrongAttempt));
                }
                (_, first, again) => prop_assert_eq!(again, first),
            }
            prop_assert_eq!(&repeated, &rows);
        }
    }

    #[test]
    fn committed_facts_are_never_undone(commands in history()) {
        let mut rows = Rows::default();
        for command in &commands {
            let before = rows.clone();
            run(&ControlMachine, &mut rows, &encoded(std::slice::from_ref(command)), 1);
            if let Some(mut genesis) = control::genesis(&before).expect("decodes") {
                let now = control::genesis(&rows).expect("decodes").expect("the genesis row is never removed");
                // A restore starts a new incarnation.
                if matches!(command, Command::StartIncarnation(_)) && now.incarnation != genesis.incarnation {
                    genesis.incarnation.0 += 1;
                    genesis.former.extend(now.former.last());
                }
                prop_assert_eq!(now, genesis);
            }
            prop_assert!(control::cluster_version(&rows).expect("decodes")
                >= control::cluster_version(&before).expect("decodes"));
            for id in NODES.map(NodeId) {
                let Some(previous) = control::node(&before, id).expect("decodes") else { continue };
                let now = control::node(&rows, id).expect("decodes").expect("a node id is never forgotten");
                prop_assert_eq!(now.spki_sha256, previous.spki_sha256);
                prop_assert!(previous.state.is_admitted() || now.state == NodeState::Removed);
            }
        }
    }

    #[test]
    fn a_key_has_all_its_rows_or_none(commands in history()) {
        let mut rows = Rows::default();
        for command in &commands {
            let before = rows.clone();
            let answer = run(&ControlMachine, &mut rows, &encoded(std::slice::from_ref(command)), 1).remove(0);
            let (Command::CreateKeys { keys, .. }, Reply::Keys(outcomes)) = (command, reply(&answer)) else {
                continue;
            };
            prop_assert_eq!(keys.len(), outcomes.len());
            for (key, outcome) in keys.iter().zip(outcomes) {
                if outcome != KeyOutcome::Created {
                    continue;
                }
                prop_assert_eq!(control::key_state(&before, &key.kid).expect("decodes"), None);
                let state = control::key_state(&rows, &key.kid).expect("decodes").expect("a created key has a state");
                prop_assert_eq!((state.kind, state.parent, state.commit, state.key_commit), (key.kind, key.parent, key.commit, key.key_commit));
                for row in &key.rows {
                    let stored = control::leaf_row(&rows, row.tree, row.page, &row.tag).expect("decodes");
                    prop_assert!(stored.is_some(), "a row of a created key is missing");
                }
            }
        }
    }
}
