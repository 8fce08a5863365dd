//! Which commands the control group's leader accepts from other nodes.

use eunoe_core::control::{Command, Outside};
use eunoe_types::NodeId;

/// Returns whether the control group's leader accepts this command from `from`. Only a node itself may
/// propose its attestations, and a suspended node may propose nothing else.
pub fn may_propose(from: NodeId, is_suspended: bool, command: &[u8]) -> bool {
    // A command that cannot be decoded would shut down every node that applies it.
    Command::decode(command).is_ok_and(|command| {
        // The leader proposes these on its own, and a new incarnation starts before there is a cluster.
        let is_of_leader = matches!(
            command,
            Command::LeaseOver(_)
                | Command::Expire(_)
                | Command::RaiseVersion(_)
                | Command::BeginIncarnation(_)
                | Command::PurgeAgain(_)
        );
        !is_of_leader
            && speaker(&command).is_none_or(|node| node == from)
            && !needs_another(from, is_suspended, &command)
    })
}

/// Returns the only node that may propose this command, because it reports on that node. `None` if any node
/// may.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most commands are not a node's attestation about itself"
)]
fn speaker(command: &Command<'_>) -> Option<NodeId> {
    match command {
        Command::AttestDestroyed(said) => Some(said.node),
        Command::VerifyEpoch(said) => Some(said.node),
        Command::VaultRolledBack(said) => Some(said.node),
        Command::RegisterKeys(said) => Some(said.node),
        Command::CleanFiles(said) => Some(said.node),
        Command::Measured(said) => Some(said.node),
        Command::JudgeNode(said) => Some(said.node),
        Command::Outside(Outside::Reads(said)) => Some(said.node),
        Command::GrantRoot { process, .. } => Some(process.node),
        _ => None,
    }
}

/// Returns whether another node must propose this command. A node never ends its own suspension, even if it
/// knows of none: the entry that suspends it may be in flight.
pub(super) fn needs_another(from: NodeId, is_suspended: bool, command: &Command<'_>) -> bool {
    let readmits_itself = matches!(command, Command::Readmit(said) if said.node == from);
    readmits_itself || (is_suspended && !is_of_itself(from, command))
}

/// Returns whether a suspended node may still propose this command, because no other node can: the state of
/// its shares, vault and files, its signing keys, its latency measurements and its read counts. It may not
/// request a root, verify an epoch or approve a new node. `Sweep` claims nothing, and a node that purges its
/// files needs a later log entry.
fn is_of_itself(from: NodeId, command: &Command<'_>) -> bool {
    let takes_trust = matches!(
        command,
        Command::VerifyEpoch(_) | Command::GrantRoot { .. } | Command::JudgeNode(_)
    );
    matches!(command, Command::Sweep) || (speaker(command) == Some(from) && !takes_trust)
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::{
        AttestDestroyed, CleanFiles, CountReads, FilesRow, Judged, LimitDistance, NoteSink, Process, Readmit,
        RegisterKeys, RoundTrips, SinkKind, Suspend, SuspensionReason, VaultRolledBack, VerifyEpoch,
    };
    use eunoe_types::{BootId, TimeMs, VaultClass};

    use super::*;

    const OWN: NodeId = NodeId(3);
    const OTHER: NodeId = NodeId(1);
    const TIME: TimeMs = TimeMs(7);
    const BOOT: BootId = BootId([1; 16]);

    fn takes(is_suspended: bool, command: &Command<'_>) -> bool {
        may_propose(OWN, is_suspended, &command.encode())
    }

    /// Returns the commands in which `node` reports on itself.
    fn words(node: NodeId) -> [Command<'static>; 6] {
        let signature = [0; 64];
        [
            Command::AttestDestroyed(AttestDestroyed {
                node,
                boot: BOOT,
                epoch: 1,
                time: TIME,
                vault: VaultClass::File,
                signature,
            }),
            Command::VaultRolledBack(VaultRolledBack {
                node,
                boot: BOOT,
                epoch: 1,
                attempt: 1,
                signature,
            }),
            Command::RegisterKeys(RegisterKeys {
                node,
                attest: [2; 32],
                cosign: [3; 32],
                signature,
            }),
            Command::CleanFiles(CleanFiles {
                node,
                files: FilesRow::default(),
                time: TIME,
                signature,
            }),
            Command::Measured(RoundTrips {
                node,
                answers: Vec::new(),
                time: TIME,
                signature,
            }),
            Command::Outside(Outside::Reads(CountReads {
                node,
                reads: vec![(None, 1)],
            })),
        ]
    }

    /// Returns `node`'s approval of a new node.
    fn judged(node: NodeId) -> Command<'static> {
        Command::JudgeNode(Judged {
            node,
            candidate: NodeId(4),
            certificate: [5; 32],
            spki_sha256: [6; 32],
            site: "de/fra/fra1".to_owned(),
            time: TIME,
            signature: [0; 64],
        })
    }

    fn readmit(node: NodeId) -> Command<'static> {
        Command::Readmit(Readmit {
            node,
            evidence: [4; 32],
            time: TIME,
        })
    }

    #[test]
    fn a_suspended_node_says_what_it_alone_knows() {
        for is_suspended in [true, false] {
            for (own, others) in words(OWN).iter().zip(&words(OTHER)) {
                assert!(takes(is_suspended, own), "{own:?}");
                assert!(!takes(is_suspended, others), "{others:?}");
            }
            assert!(takes(is_suspended, &Command::Sweep));
        }
    }

    #[test]
    fn a_suspended_node_gives_no_orders() {
        let evidence = [4; 32];
        for order in [
            readmit(OTHER),
            Command::Suspend(Suspend {
                node: OTHER,
                reason: SuspensionReason::Moved,
                evidence,
                time: TIME,
            }),
            Command::LimitDistance(LimitDistance { km: 0, time: TIME }),
            judged(OWN),
            Command::Seal(true),
            Command::RemoveNode(OTHER),
            Command::LetLeave(OTHER),
            Command::RotateRoot(1),
            Command::AbortEpoch { attempt: 1 },
            Command::SumUpPlaces(TIME),
            Command::CreateKeys {
                time: TIME,
                keys: Vec::new(),
            },
            // Each new residency entry takes up space in all future reports.
            Command::Outside(Outside::Sink(NoteSink {
                kind: SinkKind::Telemetry,
                site: "de/fra/fra1".to_owned(),
                time: TIME,
            })),
            Command::GrantRoot {
                process: Process {
                    node: OWN,
                    boot: BOOT,
                    lease_ms: 5_000,
                },
                epoch: 1,
            },
            Command::VerifyEpoch(VerifyEpoch {
                attempt: 1,
                node: OWN,
                digest: [5; 32],
                root_commit: [6; 32],
                signature: [0; 64],
            }),
        ] {
            assert!(takes(false, &order), "{order:?}");
            assert!(!takes(true, &order), "{order:?}");
        }
    }

    #[test]
    fn no_node_speaks_for_another_judge() {
        assert!(!takes(false, &judged(OTHER)));
    }

    #[test]
    fn no_node_admits_itself_again() {
        // Even before the proposing node has applied its suspension.
        assert!(!takes(false, &readmit(OWN)) && !takes(true, &readmit(OWN)));
    }

    #[test]
    fn what_would_end_every_node_is_not_taken() {
        let later = Command::RaiseVersion(u32::MAX).encode();
        for poison in [&b""[..], &[0xff; 9][..], &later[..]] {
            assert!(!may_propose(OWN, false, poison), "{poison:?}");
        }
    }
}
