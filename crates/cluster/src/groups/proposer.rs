//! Which commands a group's leader accepts from other nodes.

use eunoe_core::control::{
    AuditCommand, Command, EgressCommand, KeyCommand, LedgerCommand, ReplicaCommand, RevocationCommand,
};
use eunoe_core::data::{self, Operation};
use eunoe_types::NodeId;

/// Returns whether the control group's leader accepts this command from `from`. Only a node itself may
/// propose its attestations, and a suspended node may propose nothing else.
pub fn may_propose(from: NodeId, is_suspended: bool, command: &[u8]) -> bool {
    // A command that cannot be decoded would shut down every node that applies it.
    Command::decode(command).is_ok_and(|command| {
        // The leader proposes these on its own, and a new incarnation starts before there is a cluster.
        let is_leader_only = matches!(
            command,
            Command::LeaseExpired(_)
                | Command::Expire(_)
                | Command::Audit(AuditCommand::Expire(_))
                | Command::Revocation(RevocationCommand::Expire(_))
                | Command::RaiseVersion(_)
                | Command::StartIncarnation(_)
                | Command::ResetPurged(_)
                | Command::Replicas(ReplicaCommand::Arrange(_) | ReplicaCommand::Restore { .. })
        );
        !is_leader_only
            && required_sender(&command).is_none_or(|node| node == from)
            && !needs_other_proposer(from, is_suspended, &command)
    })
}

/// Returns whether a data group's leader accepts this command. A malformed one would shut down every node that applies
/// it. The steps of a split come only from nodes that the replica table names for the group.
pub fn may_propose_data(is_holder: impl FnOnce() -> bool, command: &[u8]) -> bool {
    data::decode_command(command).is_ok_and(|all| {
        !all.iter()
            .any(|operation| matches!(operation, Operation::Split(_)))
            || is_holder()
    })
}

/// Returns whether only a voter of the control group may propose this command. Otherwise a learner's key would be
/// enough to assign a data group to its node, and to lead it.
pub fn needs_voter(command: &[u8]) -> bool {
    let is_report = |change: &ReplicaCommand| {
        matches!(
            change,
            ReplicaCommand::Moved(_)
                | ReplicaCommand::Deleted(_)
                | ReplicaCommand::PhaseEnded(_)
                | ReplicaCommand::Unpurged(..)
        )
    };
    matches!(Command::decode(command), Ok(Command::Replicas(change)) if !is_report(&change))
}

/// Returns the only node that may propose this command, because it reports on that node. `None` if any node
/// may.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most commands are not a node's attestation about itself"
)]
fn required_sender(command: &Command<'_>) -> Option<NodeId> {
    match command {
        Command::AttestDestroyed(report) => Some(report.node),
        Command::VerifyEpoch(report) => Some(report.node),
        Command::VaultRolledBack(report) => Some(report.node),
        Command::RegisterKeys(report) => Some(report.node),
        Command::AttestPurged(report) | Command::AttestPurgedInRound(_, report) => Some(report.node),
        Command::StartPurgeRound(node) | Command::ReportDestination(node, _) => Some(*node),
        Command::ReportVaultCopy(report) => Some(report.node),
        Command::AttestRoundTrips(report) => Some(report.node),
        Command::ApproveNode(report) => Some(report.node),
        Command::TlsKey(KeyCommand::Adopt(report)) => Some(report.node),
        Command::Egress(EgressCommand::Reads(report)) => Some(report.node),
        Command::Replicas(
            ReplicaCommand::Moved(report)
            | ReplicaCommand::Deleted(report)
            | ReplicaCommand::PhaseEnded(report)
            | ReplicaCommand::Unpurged(report, _),
        ) => Some(report.node),
        Command::Ledger(LedgerCommand::Mark(run, _) | LedgerCommand::Close(run)) => Some(run.node),
        Command::Audit(AuditCommand::Append { node, .. }) => Some(*node),
        Command::GrantRoot { process, .. } => Some(process.node),
        _ => None,
    }
}

/// Returns whether another node must propose this command. A node never ends its own suspension, even if it
/// knows of none: the entry that suspends it may be in flight.
pub(super) fn needs_other_proposer(from: NodeId, is_suspended: bool, command: &Command<'_>) -> bool {
    let readmits_itself = matches!(command, Command::Readmit(report) if report.node == from);
    readmits_itself || (is_suspended && !is_self_report(from, command))
}

/// Returns whether a suspended node may still propose this command, because no other node can: the state of
/// its shares, vault and files, its signing keys, its backup destination, its latency measurements and its
/// read counts. It may not request a root, verify an epoch or approve a new node. `Sweep` claims nothing, and
/// a node that purges its files needs a later log entry.
fn is_self_report(from: NodeId, command: &Command<'_>) -> bool {
    let requires_trust = matches!(
        command,
        Command::VerifyEpoch(_)
            | Command::GrantRoot { .. }
            | Command::ApproveNode(_)
            | Command::Replicas(ReplicaCommand::Moved(_) | ReplicaCommand::PhaseEnded(_))
    );
    matches!(command, Command::Sweep) || (required_sender(command) == Some(from) && !requires_trust)
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::{
        AttestDestroyed, AttestPurged, CountReads, LimitDistance, NodeApproval, Process, PurgeStatusRow,
        Readmit, RecordSink, RegisterKeys, RoundTrips, SinkKind, Suspend, SuspensionReason, VaultRolledBack,
        VerifyEpoch,
    };
    use eunoe_types::{BootId, TimeMs, VaultClass};

    use super::*;

    const OWN: NodeId = NodeId(3);
    const OTHER: NodeId = NodeId(1);
    const TIME: TimeMs = TimeMs(7);
    const BOOT: BootId = BootId([1; 16]);

    fn accepts(is_suspended: bool, command: &Command<'_>) -> bool {
        may_propose(OWN, is_suspended, &command.encode())
    }

    #[test]
    fn only_a_node_of_the_group_proposes_the_steps_of_a_split() {
        let [split, other] = [Operation::Split(data::SplitStep::Trim), Operation::BuildIndex]
            .map(|operation| data::encode_command([&data::encode_operation(&operation)[..]].into_iter()));
        let accepted =
            |is_holder| [&split[..], &other, &[0xff]].map(|command| may_propose_data(|| is_holder, command));
        assert_eq!(
            [true, false].map(accepted),
            [[true, true, false], [false, true, false]]
        );
    }

    /// Returns the commands in which `node` reports on itself.
    fn self_reports(node: NodeId) -> [Command<'static>; 10] {
        let signature = [0; 64];
        let purged = AttestPurged {
            node,
            files: PurgeStatusRow::default(),
            time: TIME,
            signature,
        };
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
            Command::AttestPurged(purged),
            Command::AttestPurgedInRound(1, purged),
            Command::StartPurgeRound(node),
            Command::Replicas(ReplicaCommand::Deleted(eunoe_core::control::ReplicaReport {
                node,
                group: eunoe_types::GroupId(1),
                version: 1,
            })),
            Command::ReportDestination(node, true),
            Command::AttestRoundTrips(RoundTrips {
                node,
                answers: Vec::new(),
                time: TIME,
                signature,
            }),
            Command::Egress(EgressCommand::Reads(CountReads {
                node,
                reads: vec![(None, 1)],
            })),
        ]
    }

    /// Returns `node`'s approval of a new node.
    fn approval(node: NodeId) -> Command<'static> {
        Command::ApproveNode(NodeApproval {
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
    fn suspended_node_may_propose_only_its_own_reports() {
        for is_suspended in [true, false] {
            for (own, others) in self_reports(OWN).iter().zip(&self_reports(OTHER)) {
                assert!(accepts(is_suspended, own), "{own:?}");
                assert!(!accepts(is_suspended, others), "{others:?}");
            }
            assert!(accepts(is_suspended, &Command::Sweep));
        }
    }

    #[test]
    fn suspended_node_may_not_propose_other_commands() {
        let evidence = [4; 32];
        for command in [
            readmit(OTHER),
            Command::Suspend(Suspend {
                node: OTHER,
                reason: SuspensionReason::Moved,
                evidence,
                time: TIME,
            }),
            Command::LimitDistance(LimitDistance { km: 0, time: TIME }),
            approval(OWN),
            Command::Seal(true),
            Command::RemoveNode(OTHER),
            Command::MarkLeaving(OTHER),
            Command::RotateRoot(1),
            Command::DisableBackups,
            Command::AbortEpoch { attempt: 1 },
            Command::SummariseResidency(TIME),
            Command::CreateKeys {
                time: TIME,
                keys: Vec::new(),
            },
            // Each new residency entry takes up space in all future reports.
            Command::Egress(EgressCommand::Sink(RecordSink {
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
            assert!(accepts(false, &command), "{command:?}");
            assert!(!accepts(true, &command), "{command:?}");
        }
    }

    #[test]
    fn node_may_not_propose_another_nodes_approval() {
        assert!(!accepts(false, &approval(OTHER)));
    }

    #[test]
    fn only_a_voter_may_assign_replicas() {
        let target = eunoe_core::control::ReplicaTarget {
            nodes: [OWN].into(),
            leader: OWN,
        };
        let place = ReplicaCommand::Place {
            group: eunoe_types::GroupId(1),
            version: 1,
            target,
        };
        for change in [place, ReplicaCommand::Drain(OTHER, true)] {
            assert!(needs_voter(&Command::Replicas(change).encode()));
        }
        assert!(
            self_reports(OWN)
                .iter()
                .all(|report| !needs_voter(&report.encode()))
        );
    }

    #[test]
    fn node_may_not_readmit_itself() {
        // Even before the proposing node has applied its suspension.
        assert!(!accepts(false, &readmit(OWN)) && !accepts(true, &readmit(OWN)));
    }

    #[test]
    fn commands_that_would_crash_every_node_are_rejected() {
        let later = Command::RaiseVersion(u32::MAX).encode();
        for poison in [&b""[..], &[0xff; 9][..], &later[..]] {
            assert!(!may_propose(OWN, false, poison), "{poison:?}");
        }
    }
}
