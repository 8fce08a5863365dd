//! The operators' choice of leaders.

use eunoe_core::control::{
    self, Command, LeaderChoice, LeaderCommand, LeaderPin, Rejection, Reply, SetLeaderSite,
};
use eunoe_types::{BootId, GroupId, NodeId, limits};

use crate::control::group::Group;

fn pin(group: u32, node: u64) -> LeaderPin {
    LeaderPin {
        group: GroupId(group),
        node: NodeId(node),
        boot: BootId([9; 16]),
    }
}

fn propose_pin(group: &mut Group, pin: LeaderPin) -> Reply {
    group.propose(&Command::Leaders(LeaderCommand::Pin(pin)))
}

#[test]
fn a_group_has_one_pin_until_a_site_is_named() {
    let mut group = Group::with_subjects(1);
    assert_eq!(
        propose_pin(&mut group, pin(0, 1)),
        Reply::Rejected(Rejection::WrongVersion)
    );
    assert_eq!(group.propose(&Command::RaiseVersion(18)), Reply::Done);
    for node in [1, 2] {
        for id in 0..=limits::DATA_GROUPS_MAX {
            assert_eq!(propose_pin(&mut group, pin(id, node)), Reply::Done);
        }
    }
    for unknown in [pin(0, 9), pin(limits::DATA_GROUPS_MAX + 1, 1)] {
        assert_eq!(
            propose_pin(&mut group, unknown),
            Reply::Rejected(Rejection::NoSuchNode)
        );
    }
    let all = Vec::from_iter((0..=limits::DATA_GROUPS_MAX).map(|id| pin(id, 2)));
    assert_eq!(control::leader_choice(&group.rows).unwrap().pins, all);

    let site = "de/fra".to_owned();
    let named = LeaderCommand::SetSite(SetLeaderSite { site: site.clone() });
    assert_eq!(group.propose(&Command::Leaders(named)), Reply::Done);
    let expected = LeaderChoice {
        site,
        pins: Vec::new(),
    };
    assert_eq!(control::leader_choice(&group.rows).unwrap(), expected);
}

#[test]
fn a_site_includes_the_nodes_below_it() {
    for (site, includes) in [
        ("de", true),
        ("de/fra", true),
        ("de/fra/fra10", true),
        ("de/fra/fra1", false),
        ("de/fr", false),
        ("", false),
    ] {
        let choice = LeaderChoice {
            site: site.to_owned(),
            pins: Vec::new(),
        };
        assert_eq!(choice.includes("de/fra/fra10"), includes, "{site}");
    }
}
