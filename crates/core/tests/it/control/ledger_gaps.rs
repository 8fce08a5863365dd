//! No command shortens what the access ledger may lack, except the close of a run.

use eunoe_core::control::{self, Command, LEDGER_GAPS_MAX, LedgerCommand, Rejection, Reply, Run};
use eunoe_types::{BootId, NodeId, TimeMs};

use super::group::Group;

fn run(node: u64, boot: u128) -> Run {
    let node = NodeId(node);
    let boot = BootId(boot.to_be_bytes());
    Run { node, boot }
}

fn accept(group: &mut Group, commands: &[LedgerCommand]) {
    for command in commands {
        assert_eq!(
            group.propose(&Command::Ledger(*command)),
            Reply::Done,
            "{command:?}"
        );
    }
}

fn periods(group: &Group) -> Vec<(u64, u64)> {
    let gaps = control::ledger_gaps(&group.rows).expect("decodes");
    gaps.iter().map(|gap| (gap.since.0, gap.until.0)).collect()
}

fn upgraded() -> Group {
    let mut group = Group::with_subjects(1);
    let mark = |node| Command::Ledger(LedgerCommand::Mark(run(node, 0), TimeMs(1)));
    assert_eq!(group.propose(&mark(1)), Reply::Rejected(Rejection::WrongVersion));
    assert_eq!(group.propose(&Command::RaiseVersion(17)), Reply::Done);
    assert_eq!(group.propose(&mark(9)), Reply::Rejected(Rejection::NoSuchNode));
    group
}

#[test]
fn a_run_is_a_gap_from_its_last_mark_unless_it_is_closed_before_or_after_its_end() {
    use LedgerCommand::{Close, End, Mark};
    let mut group = upgraded();
    let [crashed, early, late] = [1, 2, 3].map(|boot| run(1, boot));
    accept(&mut group, &[crashed, early, late].map(|it| Mark(it, TimeMs(10))));
    accept(&mut group, &[Mark(crashed, TimeMs(70)), Close(early)]);
    accept(&mut group, &[crashed, early, late].map(|it| End(it, TimeMs(90))));
    accept(&mut group, &[Close(late), End(crashed, TimeMs(80))]);
    assert_eq!(periods(&group), [(70, 90)]);
    // A delayed mark, and an end by a clock that is behind.
    accept(&mut group, &[Mark(crashed, TimeMs(70)), End(crashed, TimeMs(5))]);
    assert_eq!(periods(&group), [(70, 90)]);
    assert_eq!(control::open_runs(&group.rows).unwrap(), []);
}

#[test]
fn beyond_the_limit_the_oldest_gaps_become_one_that_covers_them() {
    let mut group = upgraded();
    for number in 0..LEDGER_GAPS_MAX as u64 + 2 {
        let run = run(1, number.into());
        let since = number * 10;
        accept(
            &mut group,
            &[
                LedgerCommand::Mark(run, TimeMs(since)),
                LedgerCommand::End(run, TimeMs(since + 1)),
            ],
        );
    }
    accept(&mut group, &[LedgerCommand::Close(run(1, 0))]);
    let periods = periods(&group);
    assert_eq!(
        (periods.len(), &periods[..2]),
        (LEDGER_GAPS_MAX, &[(0, 21), (30, 31)][..])
    );
}
