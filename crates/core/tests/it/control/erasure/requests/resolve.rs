//! Resolves steps into commands that match the state in which they are applied.

use eunoe_core::control::{
    self, AttestDestroyed, BeginEpoch, CancelErasure, Command, ControlMachine, EpochChunk, EpochRow,
    EpochRowOf, LeaseOver, ShareEpoch, SwitchEpoch, VerifyEpoch,
};
use eunoe_types::{Kid, NodeId};

use super::{Step, next_log_key, root_commit};
use crate::control::generate::{Flaw, REALM};
use crate::control::group::{among, made, process};
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::{Rows, run_from};

/// Resolves each step of a history against the state at that point. A node that attests registers its keys
/// first, and signs its command.
pub(crate) fn resolved(steps: Vec<Step>) -> Vec<Command<'static>> {
    let mut rows = Rows::default();
    let mut commands: Vec<Command<'static>> = Vec::new();
    for step in steps {
        let (speaker, command) = spoken(&rows, fitted(&rows, step));
        let is_new = |node: &NodeId| control::keys_of(&rows, *node).expect("decodes").is_none();
        let registered = speaker.filter(is_new);
        let registered = registered.map(|node| Command::RegisterKeys(keys(REALM, node)));
        for command in registered.into_iter().chain([command]) {
            let index = commands.len() as u64 + 1;
            run_from(&ControlMachine, &mut rows, &[command.encode()], 1, index);
            commands.push(command);
        }
    }
    commands
}

/// Signs a command as its node would. Returns that node, if any, and the command.
fn spoken(rows: &Rows, command: Command<'static>) -> (Option<NodeId>, Command<'static>) {
    if let Command::AttestDestroyed(said) = command {
        (Some(said.node), Command::AttestDestroyed(signed(REALM, said)))
    } else if let Command::VerifyEpoch(said) = command {
        (Some(said.node), Command::VerifyEpoch(signed(REALM, said)))
    } else if let Command::VaultRolledBack(said) = command {
        (Some(said.node), Command::VaultRolledBack(signed(REALM, said)))
    } else if let Command::JudgeNode(said) = command {
        (Some(said.node), Command::JudgeNode(signed(REALM, said)))
    } else if let Command::LeaseOver(said) = command {
        let mut nodes = control::nodes(rows).expect("decode").into_iter();
        let leader = nodes.find(|node| node.state.is_admitted());
        let by = leader.map_or(said.by, |node| node.id);
        (
            Some(by),
            Command::LeaseOver(signed(REALM, LeaseOver { by, ..said })),
        )
    } else {
        (None, command)
    }
}

fn fitted(rows: &Rows, step: Step) -> Command<'static> {
    let epoch = control::epoch(rows).expect("decodes");
    match (step, epoch) {
        (Step::Is(Command::CancelErasure(asked)), _) if asked.newest_tenant == Some(0) => {
            Command::CancelErasure(CancelErasure {
                newest_tenant: Some(control::newest_tenant(rows).expect("decodes")),
                ..asked
            })
        }
        (Step::Is(command), _) => command,
        (Step::Create(command), epoch) => current(rows, command, epoch.map_or(0, |row| row.epoch)),
        (Step::Begin { command, ripe }, Some(epoch)) => {
            Command::BeginEpoch(next_attempt(rows, &epoch, command, ripe))
        }
        (Step::Chunk(chunk), Some(epoch)) => Command::EpochChunk(next_chunk(rows, &epoch, chunk)),
        (Step::Share { all, flaw }, epoch) => Command::ShareEpoch(shared(rows, epoch.as_ref(), all, flaw)),
        (Step::Verify(number), epoch) => Command::VerifyEpoch(found(rows, epoch.as_ref(), number)),
        (Step::Switch(switch), Some(epoch)) => Command::SwitchEpoch(SwitchEpoch {
            attempt: epoch.last_attempt,
            digest: epoch.pending.map_or([0; 32], |pending| pending.digest),
            ..switch
        }),
        (Step::Attest(attest), Some(epoch)) => Command::AttestDestroyed(AttestDestroyed {
            epoch: if attest.epoch == control::HOLDS_NONE {
                attest.epoch
            } else {
                epoch.epoch
            },
            ..attest
        }),
        (Step::LeaseOver(said), Some(epoch)) => {
            let holders = control::holders(rows).expect("decodes");
            let known = holders.iter().find(|(node, _)| *node == said.node);
            Command::LeaseOver(LeaseOver {
                epoch: epoch.epoch,
                boot: known.map_or(said.boot, |(_, row)| row.boot),
                ..said
            })
        }
        (Step::Grant(node, boot), epoch) => Command::GrantRoot {
            process: process(node, boot),
            epoch: epoch.map_or(0, |row| row.epoch),
        },
        (Step::Begin { command, .. }, None) => Command::BeginEpoch(command),
        (Step::Chunk(chunk), None) => Command::EpochChunk(chunk),
        (Step::Switch(switch), None) => Command::SwitchEpoch(switch),
        (Step::Attest(attest), None) => Command::AttestDestroyed(attest),
        (Step::LeaseOver(said), None) => Command::LeaseOver(said),
    }
}

fn next_attempt(rows: &Rows, epoch: &EpochRow, command: BeginEpoch, ripe: usize) -> BeginEpoch {
    let recipients: Vec<_> = command
        .recipients
        .into_iter()
        .filter(|process| may_be_given(rows, process.node))
        .collect();
    // Some recipients get a root of which they hold no share.
    let holders = recipients.iter().map(|process| process.node.0);
    let few = usize::from(command.sharing.threshold.max(1));
    let mut sharing = among(holders.take(few));
    if command.sharing.threshold.is_multiple_of(2) {
        sharing.threshold = sharing.holders.len() as u8;
    }
    BeginEpoch {
        epoch: epoch.epoch + 1,
        attempt: epoch.last_attempt + 1,
        keys: ripe_keys(rows, ripe),
        pages: command.pages,
        recipients,
        sharing,
    }
}

fn next_chunk(rows: &Rows, epoch: &EpochRow, chunk: EpochChunk<'static>) -> EpochChunk<'static> {
    let frozen = control::pending_epoch(rows).expect("decodes");
    let frozen = frozen.map_or_else(Vec::new, |list| list.pages);
    let is_frozen = |row: &EpochRowOf<'_>| frozen.contains(&(row.tree, row.page));
    EpochChunk {
        attempt: epoch.last_attempt,
        number: epoch.pending.map_or(0, |pending| pending.chunks),
        rows: chunk.rows.into_iter().filter(is_frozen).collect(),
        pages: chunk.pages,
    }
}

/// Returns the root of the attempt in progress, if there is one.
fn pending_root(rows: &Rows, epoch: Option<&EpochRow>) -> Option<control::RootRow> {
    epoch.and_then(|row| control::pending_root(rows, row).expect("decodes"))
}

fn shared(rows: &Rows, epoch: Option<&EpochRow>, all: bool, flaw: Option<Flaw>) -> ShareEpoch {
    let attempt = epoch.map_or(1, |row| row.last_attempt);
    let mut sharing = pending_root(rows, epoch).map_or_else(|| among([1]), |root| root.sharing);
    let mut made = made(&sharing, root_commit(attempt));
    if !all {
        made.kept.truncate(sharing.threshold.into());
    }
    if let Some(flaw) = flaw {
        flaw(&mut sharing, &mut made);
    }
    ShareEpoch {
        attempt,
        made,
        log_key: next_log_key(attempt),
    }
}

fn found(rows: &Rows, epoch: Option<&EpochRow>, number: usize) -> VerifyEpoch {
    let attempt = epoch.map_or(1, |row| row.last_attempt);
    let holders = pending_root(rows, epoch).map_or_else(Vec::new, |root| root.sharing.holders);
    VerifyEpoch {
        attempt,
        node: holders
            .get(number % holders.len().max(1))
            .copied()
            .unwrap_or(NodeId(1)),
        digest: epoch
            .and_then(|row| row.pending)
            .map_or([0; 32], |pending| pending.digest),
        root_commit: root_commit(attempt),
        signature: UNSIGNED,
    }
}

fn current(rows: &Rows, command: Command<'static>, epoch: u64) -> Command<'static> {
    let Command::CreateKeys { time, mut keys } = command else {
        return command;
    };
    for key in &mut keys {
        key.epoch = epoch;
        key.returns = control::returned(rows).expect("decodes").number;
        for row in &mut key.rows {
            row.generation = control::page_generation(rows, row.tree, row.page).expect("decodes");
        }
    }
    Command::CreateKeys { time, keys }
}

fn may_be_given(rows: &Rows, id: NodeId) -> bool {
    let node = control::node(rows, id).expect("decodes");
    let holders = control::holders(rows).expect("decodes");
    let is_retired = holders.iter().any(|(holder, row)| *holder == id && row.retired);
    !is_retired && node.is_some_and(|node| node.state.is_admitted())
}

fn ripe_keys(rows: &Rows, max: usize) -> Vec<Kid> {
    let fenced = control::fenced(rows, None, usize::MAX)
        .expect("reads")
        .into_iter();
    let is_ripe = |kid: &Kid| match control::key_state(rows, kid)
        .expect("decodes")
        .map(|key| key.state)
    {
        Some(control::KeyState::Fenced { erasure, .. }) => {
            let row = control::erasure(rows, &erasure).expect("decodes");
            row.is_some_and(|row| row.state == control::ErasureState::Fenced && row.expanding == 0)
        }
        _ => false,
    };
    fenced.map(|key| key.kid).filter(is_ripe).take(max).collect()
}
