//! The invariants hold for any commands in any order, wherever an incremental pass currently is.

use eunoe_core::control::ControlMachine;
use eunoe_core::data::DataMachine;
use eunoe_core::invariant::{self, Invariant, Pass};
use eunoe_core::{Machine, StateView};
use eunoe_types::GroupId;
use proptest::prelude::*;

use crate::control;
use crate::data::generate;
use crate::support::{Rows, run, run_from};

const DATA: GroupId = GroupId(1);

fn violated(group: GroupId, view: &dyn StateView) -> Vec<Invariant> {
    Pass::new(group).finish(view).expect("the rows can be read")
}

fn digest(view: &dyn StateView) -> [u8; 32] {
    invariant::digest(view).expect("the rows can be read")
}

/// Applies commands one at a time and checks all invariants after each, both in a full pass and in an
/// incremental pass that is interleaved with the commands.
fn always_holds(
    machine: &impl Machine,
    group: GroupId,
    commands: &[Vec<u8>],
    steps: &[usize],
) -> Result<(), TestCaseError> {
    let mut rows = Rows::default();
    let mut incremental = Pass::new(group);
    let steps = steps.iter().cycle();
    for ((index, command), step) in (1u64..).zip(commands).zip(steps) {
        run_from(machine, &mut rows, std::slice::from_ref(command), 1, index);
        prop_assert_eq!(violated(group, &rows), vec![]);
        let progress = incremental.step(&rows, *step).expect("the rows can be read");
        prop_assert_eq!(progress.broken, vec![]);
        prop_assert!(progress.rows <= *step);
        if progress.is_done {
            incremental = Pass::new(group);
        }
        let resumed = Pass::resume(group, incremental.position());
        prop_assert!(resumed.position() <= incremental.position());
        prop_assert_eq!(resumed.finish(&rows).expect("the rows can be read"), vec![]);
    }
    Ok(())
}

proptest! {
    #[test]
    fn invariants_hold_for_every_data_group_history(
        operations in generate::history(),
        steps in prop::collection::vec(1usize..9, 1..5),
    ) {
        always_holds(&DataMachine, DATA, &generate::commands(&operations), &steps)?;
    }

    #[test]
    fn invariants_hold_for_every_control_group_history(
        commands in control::generate::history(),
        steps in prop::collection::vec(1usize..9, 1..5),
    ) {
        let commands = control::generate::encoded(&commands);
        always_holds(&ControlMachine, GroupId::CONTROL, &commands, &steps)?;
    }

    #[test]
    fn replicas_at_the_same_position_have_the_same_digest(
        operations in generate::history(),
        batch in 1usize..20,
    ) {
        let commands = generate::commands(&operations);
        let mut one = Rows::default();
        let mut other = Rows::default();
        run(&DataMachine, &mut one, &commands, 1);
        run(&DataMachine, &mut other, &commands, batch);
        prop_assert_eq!(digest(&one), digest(&other));
    }

    #[test]
    fn a_changed_row_changes_the_digest(operations in generate::history(), at in any::<prop::sample::Index>()) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
        prop_assume!(!rows.0.is_empty());
        let before = digest(&rows);
        let key = rows.0.keys().nth(at.index(rows.0.len())).expect("the index is in range").clone();
        let value = rows.0.remove(&key).expect("the row exists");
        prop_assert_ne!(&digest(&rows), &before);
        rows.0.insert(key.clone(), [&value[..], &[0]].concat());
        prop_assert_ne!(&digest(&rows), &before);
        // The store's own row records this replica's applied position and belongs to no state machine.
        rows.0.insert(key, value);
        rows.0.insert(b"\0applied".to_vec(), vec![9]);
        prop_assert_eq!(&digest(&rows), &before);
    }
}
