//! A batch of audit events is stored once, and expires only with all earlier ones.

use eunoe_core::control::{self, AuditBatch, AuditCommand, Command, Rejection, Reply};
use eunoe_types::{NodeId, TimeMs};

use super::group::Group;

fn append(group: &mut Group, node: u64, previous: u8, digest: u8, time: u64) -> Reply {
    group.propose(&Command::Audit(AuditCommand::Append {
        node: NodeId(node),
        previous: [previous; 32],
        digest: [digest; 32],
        batch: AuditBatch {
            time: TimeMs(time),
            events: vec![digest],
        },
    }))
}

fn stored(group: &Group) -> Vec<u8> {
    let batches = control::audit_batches(&group.rows, 0, 10).expect("decodes");
    batches.into_iter().flat_map(|(_, batch)| batch.events).collect()
}

#[test]
fn repeated_and_delayed_commands_add_nothing_and_only_a_prefix_expires() {
    let mut group = Group::with_subjects(1);
    assert_eq!(
        append(&mut group, 1, 0, 1, 10),
        Reply::Rejected(Rejection::WrongVersion)
    );
    assert_eq!(group.propose(&Command::RaiseVersion(17)), Reply::Done);
    for (node, previous, digest, time) in [(1, 0, 1, 10), (1, 0, 1, 11), (2, 0, 2, 30), (1, 1, 3, 10)] {
        assert_eq!(append(&mut group, node, previous, digest, time), Reply::Done);
    }
    assert_eq!(
        append(&mut group, 1, 0, 1, 10),
        Reply::Rejected(Rejection::RecordConflict)
    );
    assert_eq!(
        append(&mut group, 9, 0, 4, 10),
        Reply::Rejected(Rejection::NoSuchNode)
    );
    assert_eq!(stored(&group), [1, 2, 3]);
    let leaves = control::event_count(&group.rows).unwrap();
    for _ in 0..2 {
        assert_eq!(
            group.propose(&Command::Audit(AuditCommand::Expire(TimeMs(20)))),
            Reply::Done
        );
    }
    assert_eq!(stored(&group), [2, 3]);
    assert_eq!(control::event_count(&group.rows).unwrap(), leaves + 1);
}
