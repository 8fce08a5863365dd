//! Malformed input: the result is deterministic, nothing panics, and a command that faults writes nothing.

use eunoe_core::control::{Command, ControlMachine, Reply};
use proptest::prelude::*;
use proptest::sample::Index;

use super::generate::{encoded, history};
use super::group::{BOOT, among, node, process, root_commitments};
use crate::support::{Rows, attempt, run};

fn check_deterministic(rows: &Rows, bytes: &[u8]) -> Result<(), TestCaseError> {
    let (changes, outcome) = attempt(&ControlMachine, rows, bytes);
    if outcome.is_err() {
        prop_assert!(changes.is_empty(), "a command that faulted wrote to the state");
    }
    prop_assert_eq!((changes, outcome), attempt(&ControlMachine, rows, bytes));
    Ok(())
}

proptest! {
    #[test]
    fn arbitrary_bytes_get_a_deterministic_answer(bytes in prop::collection::vec(any::<u8>(), 0..120), tag in 0u8..27) {
        let rows = Rows::default();
        check_deterministic(&rows, &bytes)?;
        check_deterministic(&rows, &[&[1, tag][..], &bytes].concat())?;
    }

    #[test]
    fn a_damaged_command_gets_a_deterministic_answer(
        commands in history(),
        at in any::<Index>(),
        flip in 1u8..,
        cut in any::<Index>(),
    ) {
        let mut rows = Rows::default();
        run(&ControlMachine, &mut rows, &encoded(&commands), 9);
        for mut bytes in encoded(&commands) {
            let cut = cut.index(bytes.len());
            prop_assert!(Command::decode(&bytes[..cut]).is_err(), "a truncated command was accepted");
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            check_deterministic(&rows, &bytes)?;
        }
    }

    #[test]
    fn decodable_command_is_canonical(
        commands in history(),
        at in any::<Index>(),
        flip in 1u8..,
    ) {
        for mut bytes in encoded(&commands) {
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            if let Ok(command) = Command::decode(&bytes) {
                prop_assert_eq!(command.encode(), bytes);
            }
        }
    }

    #[test]
    fn replies_decode_or_are_refused(bytes in prop::collection::vec(any::<u8>(), 0..80), tag in 0u8..6) {
        for bytes in [&bytes[..], &[&[1, tag][..], &bytes].concat()] {
            if let Ok(reply) = Reply::decode(bytes) {
                prop_assert_eq!(reply.encode(), bytes);
            }
        }
    }
}

#[test]
fn a_version_that_this_release_does_not_know_stops_the_node() {
    let mut rows = Rows::default();
    let sharing = among([1]);
    let genesis = eunoe_core::control::Genesis {
        realm: eunoe_types::Realm([1; 16]),
        attempt: 1,
        pages: Vec::new(),
        levels: 2,
        commitments: root_commitments(&sharing, [2; 32]),
        sharing,
        bootstrap_process: process(eunoe_types::NodeId(1), BOOT),
        data_groups: 1,
        time: eunoe_types::TimeMs(1),
        nodes: vec![node(1)],
        policy: eunoe_core::placement::Policy::Eu27,
        log_key: [0x4b; 32],
    };
    run(
        &ControlMachine,
        &mut rows,
        &encoded(&[Command::Genesis(genesis)]),
        1,
    );
    let later = Command::RaiseVersion(eunoe_core::CLUSTER_VERSION + 1);
    let (changes, outcome) = attempt(&ControlMachine, &rows, &later.encode());
    assert!(outcome.is_err() && changes.is_empty());
}
