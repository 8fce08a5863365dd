//! Resolves steps into commands that match the state in which they are applied.

use eunoe_core::control::{
    self, AttestDestroyed, CancelErasure, Command, ControlMachine, EpochChunk, EpochLeafRow, EpochRow,
    LeaseExpired, ShareEpoch, StartEpoch, SwitchEpoch, VerifyEpoch,
};
use eunoe_types::{Kid, NodeId};

use super::{Step, next_log_key, root_commit};
use crate::control::generate::{Flaw, REALM};
use crate::control::group::{among, process, root_commitments};
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::{Rows, run_from};

/// Resolves each step of a history against the state at that point. A node that attests registers its keys
/// first, and signs its command.
pub(crate) fn resolve_steps(steps: Vec<Step>) -> Vec<Command<'static>> {
    let mut rows = Rows::default();
    let mut commands: Vec<Command<'static>> = Vec::new();
    for step in steps {
        let (signer, command) = sign_command(&rows, resolve_step(&rows, step));
        let is_new = |node: &NodeId| control::keys_of(&rows, *node).expect("decodes").is_none();
        let registered = signer.filter(is_new);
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
fn sign_command(rows: &Rows, command: Command<'static>) -> (Option<NodeId>, Command<'static>) {
    if let Command::AttestDestroyed(attestation) = command {
        (
            Some(attestation.node),
            Command::AttestDestroyed(signed(REALM, attestation)),
        )
    } else if let Command::VerifyEpoch(attestation) = command {
        (
            Some(attestation.node),
            Command::VerifyEpoch(signed(REALM, attestation)),
        )
    } else if let Command::VaultRolledBack(attestation) = command {
        (
            Some(attestation.node),
            Command::VaultRolledBack(signed(REALM, attestation)),
        )
    } else if let Command::ApproveNode(attestation) = command {
        (
            Some(attestation.node),
            Command::ApproveNode(signed(REALM, attestation)),
        )
    } else if let Command::LeaseExpired(attestation) = command {
        let mut nodes = control::nodes(rows).expect("decode").into_iter();
        let leader = nodes.find(|node| node.state.is_admitted());
        let by = leader.map_or(attestation.by, |node| node.id);
        (
            Some(by),
            Command::LeaseExpired(signed(REALM, LeaseExpired { by, ..attestation })),
        )
    } else {
        (None, command)
    }
}

fn resolve_step(rows: &Rows, step: Step) -> Command<'static> {
    let epoch = control::epoch(rows).expect("decodes");
    match (step, epoch) {
        (Step::Verbatim(Command::CancelErasure(cancellation)), _)
            if cancellation.newest_tenant == Some(0) =>
        {
            Command::CancelErasure(CancelErasure {
                newest_tenant: Some(control::newest_tenant(rows).expect("decodes")),
                ..cancellation
            })
        }
        (Step::Verbatim(command), _) => command,
        (Step::Create(command), epoch) => with_current_epoch(rows, command, epoch.map_or(0, |row| row.epoch)),
        (Step::Start { command, erasable }, Some(epoch)) => {
            Command::StartEpoch(next_attempt(rows, &epoch, command, erasable))
        }
        (Step::Chunk(chunk), Some(epoch)) => Command::EpochChunk(next_chunk(rows, &epoch, chunk)),
        (Step::Share { all, flaw }, epoch) => {
            Command::ShareEpoch(share_command(rows, epoch.as_ref(), all, flaw))
        }
        (Step::Verify(number), epoch) => Command::VerifyEpoch(verify_command(rows, epoch.as_ref(), number)),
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
        (Step::LeaseExpired(attestation), Some(epoch)) => {
            let holders = control::holders(rows).expect("decodes");
            let known = holders.iter().find(|(node, _)| *node == attestation.node);
            Command::LeaseExpired(LeaseExpired {
                epoch: epoch.epoch,
                boot: known.map_or(attestation.boot, |(_, row)| row.boot),
                ..attestation
            })
        }
        (Step::Grant(node, boot), epoch) => Command::GrantRoot {
            process: process(node, boot),
            epoch: epoch.map_or(0, |row| row.epoch),
        },
        (Step::Start { command, .. }, None) => Command::StartEpoch(command),
        (Step::Chunk(chunk), None) => Command::EpochChunk(chunk),
        (Step::Switch(switch), None) => Command::SwitchEpoch(switch),
        (Step::Attest(attest), None) => Command::AttestDestroyed(attest),
        (Step::LeaseExpired(attestation), None) => Command::LeaseExpired(attestation),
    }
}

fn next_attempt(rows: &Rows, epoch: &EpochRow, command: StartEpoch, erasable: usize) -> StartEpoch {
    let recipients: Vec<_> = command
        .recipients
        .into_iter()
        .filter(|process| may_receive_root(rows, process.node))
        .collect();
    // Some recipients get a root of which they hold no share.
    let holders = recipients.iter().map(|process| process.node.0);
    let holder_count = usize::from(command.sharing.threshold.max(1));
    let mut sharing = among(holders.take(holder_count));
    if command.sharing.threshold.is_multiple_of(2) {
        sharing.threshold = sharing.holders.len() as u8;
    }
    StartEpoch {
        epoch: epoch.epoch + 1,
        attempt: epoch.last_attempt + 1,
        keys: erasable_keys(rows, erasable),
        pages: command.pages,
        recipients,
        sharing,
    }
}

fn next_chunk(rows: &Rows, epoch: &EpochRow, chunk: EpochChunk<'static>) -> EpochChunk<'static> {
    let frozen = control::pending_epoch(rows).expect("decodes");
    let frozen = frozen.map_or_else(Vec::new, |list| list.pages);
    let is_frozen = |row: &EpochLeafRow<'_>| frozen.contains(&(row.tree, row.page));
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

fn share_command(rows: &Rows, epoch: Option<&EpochRow>, all: bool, flaw: Option<Flaw>) -> ShareEpoch {
    let attempt = epoch.map_or(1, |row| row.last_attempt);
    let mut sharing = pending_root(rows, epoch).map_or_else(|| among([1]), |root| root.sharing);
    let mut commitments = root_commitments(&sharing, root_commit(attempt));
    if !all {
        commitments.stored_by.truncate(sharing.threshold.into());
    }
    if let Some(flaw) = flaw {
        flaw(&mut sharing, &mut commitments);
    }
    ShareEpoch {
        attempt,
        commitments,
        log_key: next_log_key(attempt),
    }
}

fn verify_command(rows: &Rows, epoch: Option<&EpochRow>, number: usize) -> VerifyEpoch {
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

fn with_current_epoch(rows: &Rows, command: Command<'static>, epoch: u64) -> Command<'static> {
    let Command::CreateKeys { time, mut keys } = command else {
        return command;
    };
    for key in &mut keys {
        key.epoch = epoch;
        key.reinstatements = control::reinstated(rows).expect("decodes").number;
        for row in &mut key.rows {
            row.generation = control::page_generation(rows, row.tree, row.page).expect("decodes");
        }
    }
    Command::CreateKeys { time, keys }
}

fn may_receive_root(rows: &Rows, id: NodeId) -> bool {
    let node = control::node(rows, id).expect("decodes");
    let holders = control::holders(rows).expect("decodes");
    let is_retired = holders.iter().any(|(holder, row)| *holder == id && row.retired);
    !is_retired && node.is_some_and(|node| node.state.is_admitted())
}

fn erasable_keys(rows: &Rows, max: usize) -> Vec<Kid> {
    let fenced = control::fenced(rows, None, usize::MAX)
        .expect("reads")
        .into_iter();
    let is_erasable = |kid: &Kid| match control::key_state(rows, kid)
        .expect("decodes")
        .map(|key| key.state)
    {
        Some(control::KeyState::Fenced { erasure, .. }) => {
            let row = control::erasure(rows, &erasure).expect("decodes");
            row.is_some_and(|row| row.state == control::ErasureState::Fenced && row.expanding == 0)
        }
        _ => false,
    };
    fenced.map(|key| key.kid).filter(is_erasable).take(max).collect()
}
