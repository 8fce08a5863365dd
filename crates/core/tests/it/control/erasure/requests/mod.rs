//! Generators for the erasure and epoch steps of a history. Some steps are what a driver would propose in the
//! current state, and some are hostile.

mod resolve;

use eunoe_core::control::{
    self, AttestDestroyed, BackupSetKind, CancelErasure, Command, Decommission, EpochChunk, EpochLeafRow,
    EvidenceKind, LeaseExpired, NextLogKey, Page, RecordBackup, RegisterKeys, RequestErasure,
    RootCommitments, ShareEpoch, Sharing, StartEpoch, StartIncarnation, SwitchEpoch, VaultRolledBack,
    VerifyEpoch,
};
use eunoe_types::{BootId, ErasureId, Kid, NodeId, RequesterMac, TimeMs, VaultClass};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::control::generate::{FLAWS, Flaw, NODES, NOW, REALM, node, page_name, sealed};
use crate::control::group::process;
use crate::support::signatures::{UNSIGNED, keys, signed_by};

pub(crate) use resolve::resolve_steps;

/// One step of a history.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// A command that is proposed unchanged.
    Verbatim(Command<'static>),
    /// Creates keys, prepared in the current epoch for the current generations of their pages.
    Create(Command<'static>),
    /// Starts the next attempt at the next epoch, for up to `erasable` of the erasable keys. The root is
    /// shared among nodes that may receive it.
    Start { command: StartEpoch, erasable: usize },
    /// Shares the attempt's root, which is stored by all of its holders or by just the threshold.
    Share { all: bool, flaw: Option<Flaw> },
    /// The verification result of the holder at this index, wrapping around.
    Verify(usize),
    /// The next chunk, with those rows whose pages are frozen.
    Chunk(EpochChunk<'static>),
    /// Switches to the staged epoch.
    Switch(SwitchEpoch),
    /// Grants the current root.
    Grant(NodeId, BootId),
    /// A truthful attestation: the node holds only the current root, or permanently holds none.
    Attest(AttestDestroyed),
    /// Lease expiry of this node's last known process.
    LeaseExpired(LeaseExpired),
}

fn kid() -> impl Strategy<Value = Kid> {
    (0x41u8..0x4a).prop_map(|byte| Kid([byte; 16]))
}

fn node_id() -> impl Strategy<Value = NodeId> {
    NODES.prop_map(NodeId)
}

fn boot() -> impl Strategy<Value = BootId> {
    (0u8..3).prop_map(|boot| BootId([boot; 16]))
}

fn request() -> impl Strategy<Value = Command<'static>> {
    (
        (0xe0u8..0xe6, kid(), 0x41u8..0x43),
        (0u8..8, 0u8..3, 0u8..3, any::<bool>()),
        (any::<u16>(), vec(kid(), 0..2)),
    )
        .prop_map(
            |((id, target, tenant), (hold, requester, people, urgent), (time, same_name_keys))| {
                Command::RequestErasure(RequestErasure {
                    id: ErasureId([id; 16]),
                    // Usually the target that belongs to this id.
                    target: if hold == 0 {
                        target
                    } else {
                        Kid([id - 0xe0 + 0x41; 16])
                    },
                    tenant: Kid([tenant; 16]),
                    requester: RequesterMac([requester; 8]),
                    two_people: people == 0,
                    reason: people,
                    urgent,
                    hold_s: u32::from(hold) * 100,
                    same_name_keys,
                    nonce: urgent.then_some([9; 32]),
                    time: TimeMs(u64::from(time)),
                })
            },
        )
}

fn pages() -> impl Strategy<Value = Vec<(u8, u32)>> {
    vec((1u8..3, 0u32..3), 0..4)
}

fn sharing() -> impl Strategy<Value = Sharing> {
    (vec(node_id(), 0..5), 0u8..6).prop_map(|(holders, threshold)| Sharing { holders, threshold })
}

fn start() -> impl Strategy<Value = StartEpoch> {
    let recipients = vec(
        (node_id(), boot()).prop_map(|(node, boot)| process(node, boot)),
        1..6,
    );
    (
        0u64..4,
        0u32..6,
        vec(kid(), 0..3),
        pages(),
        (recipients, sharing()),
    )
        .prop_map(
            |(epoch, attempt, keys, pages, (recipients, sharing))| StartEpoch {
                epoch,
                attempt,
                keys,
                pages,
                recipients,
                sharing,
            },
        )
}

fn share() -> impl Strategy<Value = ShareEpoch> {
    (0u32..6, vec(node_id(), 0..4), 0usize..4).prop_map(|(attempt, stored_by, sub_keys)| ShareEpoch {
        attempt,
        commitments: RootCommitments {
            root_commit: root_commit(attempt),
            sub_keys: vec![[8; 32]; sub_keys],
            stored_by,
        },
        log_key: next_log_key(attempt),
    })
}

fn verify() -> impl Strategy<Value = VerifyEpoch> {
    (0u32..6, node_id(), any::<[bool; 2]>()).prop_map(|(attempt, node, [right, same])| VerifyEpoch {
        attempt,
        node,
        digest: [u8::from(!right); 32],
        root_commit: root_commit(attempt + u32::from(!same)),
        signature: UNSIGNED,
    })
}

/// Every second attempt introduces a new transparency log key.
fn next_log_key(attempt: u32) -> Option<NextLogKey> {
    attempt.is_multiple_of(2).then_some(NextLogKey {
        key: [0x10 + attempt as u8; 32],
        signature: [7; 64],
    })
}

/// The commitment to an attempt's root.
fn root_commit(attempt: u32) -> [u8; 32] {
    [0x60 + attempt as u8; 32]
}

fn chunk() -> impl Strategy<Value = EpochChunk<'static>> {
    let page = (page_name(), sealed()).prop_map(|(name, sealed)| Page { name, sealed });
    let row = (1u8..3, 0u32..3, 0u8..6, sealed()).prop_map(|(tree, page, tag, sealed)| EpochLeafRow {
        tree,
        page,
        tag: [tag; 16],
        sealed,
    });
    (0u32..6, 0u32..3, vec(page, 0..3), vec(row, 0..6)).prop_map(|(attempt, number, pages, rows)| {
        EpochChunk {
            attempt,
            number,
            pages,
            rows,
        }
    })
}

fn switch() -> impl Strategy<Value = SwitchEpoch> {
    (0u32..6, any::<bool>()).prop_map(|(attempt, right)| SwitchEpoch {
        attempt,
        digest: [u8::from(!right); 32],
        time: TimeMs(5_000),
    })
}

fn attest() -> impl Strategy<Value = AttestDestroyed> {
    // Includes future epochs.
    let epoch = prop_oneof![29 => 0u64..6, 1 => Just(control::HOLDS_NONE)];
    (node_id(), boot(), epoch).prop_map(|(node, boot, epoch)| AttestDestroyed {
        node,
        boot,
        epoch,
        time: TimeMs(6_000),
        vault: VaultClass::Test,
        signature: UNSIGNED,
    })
}

fn lease_expired() -> impl Strategy<Value = LeaseExpired> {
    (node_id(), boot(), 0u64..6).prop_map(|(node, boot, epoch)| LeaseExpired {
        node,
        boot,
        epoch,
        waited_ms: 32_300,
        time: TimeMs(7_000),
        by: NodeId(1),
        signature: UNSIGNED,
    })
}

/// Commands about nodes that do not attest for themselves, and about unexpected events.
fn evidence() -> impl Strategy<Value = Command<'static>> {
    prop_oneof![
        2 => lease_expired().prop_map(Command::LeaseExpired),
        2 => node_id().prop_map(|node| Command::Decommission(Decommission {
            node,
            evidence: [0xe5; 32],
            kind: EvidenceKind::VaultReset,
            recorded_by: "acme operations".to_owned(),
            time: TimeMs(8_000),
        })),
        1 => (node_id(), boot(), 0u64..4, 0u32..4).prop_map(|(node, boot, epoch, attempt)| {
            Command::VaultRolledBack(VaultRolledBack { node, boot, epoch, attempt, signature: UNSIGNED })
        }),
        1 => prop::bool::weighted(0.3).prop_map(Command::Seal),
        1 => (any::<bool>(), 0u64..4, 0u64..99, node()).prop_map(|(is_data, epoch, index, node)| {
            Command::RecordBackup(RecordBackup {
                kind: BackupSetKind::ALL[usize::from(is_data)],
                manifest: [index as u8; 32],
                site: node.site,
                epoch,
                index,
                time: NOW,
            })
        }),
        1 => (node(), any::<bool>()).prop_map(|(node, is_behind)| Command::StartIncarnation(StartIncarnation {
            node,
            keys: [0x4e; 32],
            data: [0xda; 32],
            time: NOW,
            is_behind,
        })),
        1 => (0u64..4).prop_map(Command::RotateRoot),
        // Either the node's own keys, or those of an impersonator.
        1 => (node_id(), any::<bool>()).prop_map(|(node, is_own)| Command::RegisterKeys(match is_own {
            true => keys(REALM, node),
            false => signed_by(NodeId(99), REALM, RegisterKeys { node, ..keys(REALM, NodeId(99)) }),
        })),
    ]
}

/// An epoch from start to switch. Sometimes the switch is missing, or another attempt starts in between.
/// Nodes join in the meantime and are granted the root that is current until the switch.
fn whole_epoch() -> impl Strategy<Value = Vec<Step>> {
    let inside = prop_oneof![
        6 => chunk().prop_map(Step::Chunk),
        1 => (start(), 0usize..4).prop_map(|(command, erasable)| Step::Start { command, erasable }),
        1 => (0u32..6).prop_map(|attempt| Step::Verbatim(Command::AbortEpoch { attempt })),
        1 => node().prop_map(|node| Step::Verbatim(Command::AdmitNode { time: NOW, node })),
        2 => (node_id(), boot()).prop_map(|(node, boot)| Step::Grant(node, boot)),
    ];
    let flaw = proptest::option::weighted(0.1, proptest::sample::select(FLAWS.to_vec()));
    let share = (any::<bool>(), flaw).prop_map(|(all, flaw)| Step::Share { all, flaw });
    let late = proptest::option::weighted(0.1, chunk().prop_map(Step::Chunk));
    let verified = vec(0usize..9, 0..2).prop_map(|more| [0, 1].into_iter().chain(more).map(Step::Verify));
    let checked = (verified, late).prop_map(|(verified, late)| verified.chain(late).collect::<Vec<_>>());
    let end = proptest::option::weighted(0.9, switch().prop_map(Step::Switch));
    (start(), 0usize..6, vec(inside, 0..3), (share, checked, end)).prop_map(
        |(command, erasable, inside, (share, checked, end))| {
            let start = Step::Start { command, erasable };
            let first = [start].into_iter().chain(inside).chain([share]);
            first.chain(checked).chain(end).collect()
        },
    )
}

/// Steps of erasures and epochs.
pub(crate) fn steps() -> impl Strategy<Value = Vec<Step>> {
    let one = prop_oneof![
        12 => request(),
        4 => (0xe0u8..0xe6).prop_map(|id| Command::ExpandErasure(ErasureId([id; 16]))),
        4 => (0xe0u8..0xe7, 0u64..8, any::<u16>()).prop_map(|(id, behind, time)| Command::CancelErasure(CancelErasure {
            id: ErasureId([id; 16]),
            // Nearly all cancellations name the newest tenant.
            newest_tenant: Some(behind / 7),
            time: TimeMs(u64::from(time)),
        })),
        1 => start().prop_map(Command::StartEpoch),
        1 => chunk().prop_map(Command::EpochChunk),
        1 => share().prop_map(Command::ShareEpoch),
        1 => verify().prop_map(Command::VerifyEpoch),
        1 => switch().prop_map(Command::SwitchEpoch),
        2 => (0u32..6).prop_map(|attempt| Command::AbortEpoch { attempt }),
        3 => attest().prop_map(Command::AttestDestroyed),
        3 => evidence(),
        3 => Just(Command::Sweep),
    ];
    let all = |step: fn(NodeId) -> Step| NODES.map(NodeId).map(step).collect::<Vec<_>>();
    prop_oneof![
        6 => one.prop_map(|command| vec![Step::Verbatim(command)]),
        2 => whole_epoch(),
        2 => (node_id(), boot()).prop_map(|(node, boot)| vec![Step::Grant(node, boot)]),
        1 => attest().prop_map(|attest| vec![Step::Attest(attest)]),
        // Every lease expires, or all but a few nodes attest.
        1 => Just(all(|node| Step::LeaseExpired(lease_expiry_of(node)))),
        1 => proptest::sample::subsequence(NODES.collect::<Vec<_>>(), 4..=7).prop_map(|nodes| {
            nodes.into_iter().map(|node| Step::Attest(attestation_of(NodeId(node)))).collect()
        }),
    ]
}

fn lease_expiry_of(node: NodeId) -> LeaseExpired {
    LeaseExpired {
        node,
        boot: BootId([0; 16]),
        epoch: 0,
        waited_ms: 32_300,
        time: TimeMs(7_000),
        by: NodeId(1),
        signature: UNSIGNED,
    }
}

fn attestation_of(node: NodeId) -> AttestDestroyed {
    AttestDestroyed {
        node,
        boot: BootId([0; 16]),
        epoch: 0,
        time: TimeMs(6_000),
        vault: VaultClass::Test,
        signature: UNSIGNED,
    }
}
