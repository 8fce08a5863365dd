//! How the control group validates sites before, at and after genesis.

use eunoe_core::control::{self, Command, ControlMachine, NodeRow, NodeState, Rejection, Reply};
use eunoe_core::placement::{Policy, Site, verdict};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::genesis_of;
use crate::support::{Rows, run};

/// 2024-10-04.
const GENESIS_TIME: TimeMs = TimeMs(1_728_000_000_000);
/// 2010-01-01.
const LONG_AGO: TimeMs = TimeMs(1_262_304_000_000);

fn node(id: u64, site: &str) -> NodeRow {
    NodeRow {
        id: NodeId(id),
        client_address: "a:1".to_owned(),
        peer_address: "a:2".to_owned(),
        spki_sha256: [id as u8; 32],
        site: site.to_owned(),
        state: NodeState::Admitted,
    }
}

fn genesis(policy: Policy, sites: &[&str]) -> Command<'static> {
    let nodes = (1..).zip(sites).map(|(id, site)| node(id, site)).collect();
    Command::Genesis(genesis_of(nodes, policy, GENESIS_TIME))
}

fn admit(id: u64, site: &str, time: TimeMs) -> Command<'static> {
    Command::AdmitNode {
        time,
        node: node(id, site),
    }
}

fn apply(rows: &mut Rows, command: &Command<'_>) -> Reply {
    let answers = run(&ControlMachine, rows, &[command.encode()], 1);
    Reply::decode(&answers[0].reply).expect("a reply decodes")
}

fn bootstrapped(policy: Policy) -> Rows {
    let mut rows = Rows::default();
    assert_eq!(apply(&mut rows, &genesis(policy, &["de/fra/fra1"])), Reply::Done);
    rows
}

#[test]
fn genesis_is_rejected_if_a_site_is_not_allowed() {
    for (policy, sites, rejection) in [
        (
            Policy::Eu27,
            ["de/fra/fra1", "ch/zrh/zrh1"],
            Rejection::SiteNotAllowed,
        ),
        (
            Policy::Eu27,
            ["gb/lon/lon1", "de/fra/fra1"],
            Rejection::SiteNotAllowed,
        ),
        (
            Policy::Eu27,
            ["de/fra/fra1", "no/osl/osl1"],
            Rejection::SiteNotAllowed,
        ),
        (
            Policy::Eea,
            ["de/fra/fra1", "us/iad/iad1"],
            Rejection::SiteNotAllowed,
        ),
        (
            Policy::Eu27,
            ["de/fra/fra1", "eu-central-2"],
            Rejection::SiteMalformed,
        ),
        (
            Policy::Eu27,
            ["de/fra/fra1", "el/ath/ath1"],
            Rejection::SiteMalformed,
        ),
    ] {
        let mut rows = Rows::default();
        let reply = apply(&mut rows, &genesis(policy, &sites));
        assert_eq!(reply, Reply::Rejected(rejection), "{sites:?}");
        assert_eq!(rows, Rows::default(), "a rejection writes nothing");
    }
    let mut rows = Rows::default();
    let inside = ["no/osl/osl1", "gp/bt/bt1"];
    assert_eq!(apply(&mut rows, &genesis(Policy::Eea, &inside)), Reply::Done);
    assert_eq!(control::nodes(&rows).expect("decodes").len(), 2);
}

#[test]
fn genesis_policy_applies_to_later_admissions() {
    assert_eq!(
        control::placement_policy(&Rows::default()).expect("decodes"),
        None
    );
    let listed = Policy::from_name("ONLY(AX,DE,GP)").expect("a valid policy");
    for policy in [Policy::Eu27, Policy::Eea, listed] {
        let mut rows = bootstrapped(policy);
        assert_eq!(control::placement_policy(&rows).expect("decodes"), Some(policy));
        let norway = apply(&mut rows, &admit(2, "no/osl/osl1", GENESIS_TIME));
        let expected = match policy {
            Policy::Eu27 | Policy::Only(_) => Reply::Rejected(Rejection::SiteNotAllowed),
            Policy::Eea | Policy::EeaAdequate(_) => Reply::Done,
        };
        assert_eq!(norway, expected);
        for (id, site) in (3..).zip(["gp/bt/bt1", "ax/mhq/mhq1"]) {
            assert_eq!(
                apply(&mut rows, &admit(id, site, GENESIS_TIME)),
                Reply::Done,
                "{site}"
            );
        }
        for site in ["ch/zrh/zrh1", "gb/lon/lon1", "us/iad/iad1", "de/eu-central-2/az1"] {
            let reply = apply(&mut rows, &admit(9, site, GENESIS_TIME));
            assert_eq!(reply, Reply::Rejected(Rejection::SiteNotAllowed), "{site}");
        }
        let reply = apply(&mut rows, &admit(9, "eu-central-2", GENESIS_TIME));
        assert_eq!(reply, Reply::Rejected(Rejection::SiteMalformed));
        assert_eq!(control::node(&rows, NodeId(9)).expect("decodes"), None);
    }
}

#[test]
fn newly_known_region_names_do_not_change_the_result_of_apply() {
    let mut rows = bootstrapped(Policy::Eu27);
    for (id, name) in (2..).zip(["se/osl/norwayeast-1", "de/eu-crissier-1/a"]) {
        let site = Site::parse(name).expect("a valid site");
        // Nodes reject this site before they propose it, and in every handshake.
        assert!(
            verdict(Policy::Eu27, &site, GENESIS_TIME.day()).is_err(),
            "{name}"
        );
        assert_eq!(
            apply(&mut rows, &admit(id, name, GENESIS_TIME)),
            Reply::Done,
            "{name}"
        );
    }
}

#[test]
fn no_node_is_admitted_before_there_is_a_policy() {
    let reply = apply(&mut Rows::default(), &admit(1, "de/fra/fra1", GENESIS_TIME));
    assert_eq!(reply, Reply::Rejected(Rejection::NoGenesis));
}

#[test]
fn slow_clock_does_not_admit_a_former_member_state() {
    let mut rows = bootstrapped(Policy::Eu27);
    let reply = apply(&mut rows, &admit(2, "gb/lon/lon1", LONG_AGO));
    assert_eq!(reply, Reply::Rejected(Rejection::SiteNotAllowed));
    // Croatia was not a member state in 2010, but is one on the day of the realm's genesis.
    assert_eq!(apply(&mut rows, &admit(2, "hr/zag/zag1", LONG_AGO)), Reply::Done);
}

#[test]
fn repeated_admission_is_not_checked_again() {
    let mut rows = bootstrapped(Policy::Eu27);
    let again = admit(1, "de/fra/fra1", GENESIS_TIME);
    assert_eq!(apply(&mut rows, &again), Reply::Done);
    let moved = admit(1, "ch/zrh/zrh1", GENESIS_TIME);
    assert_eq!(apply(&mut rows, &moved), Reply::Rejected(Rejection::NodeIdUsed));
}

#[test]
fn adequacy_decision_is_stored_with_the_policy_and_expires() {
    let policy = Policy::from_name("EEA+ADEQUATE(2021/1772)").expect("a valid policy");
    let mut rows = bootstrapped(policy);
    assert_eq!(control::placement_policy(&rows).expect("decodes"), Some(policy));
    assert_eq!(
        apply(&mut rows, &admit(2, "gb/lon/lon1", GENESIS_TIME)),
        Reply::Done
    );
    // 2031-12-28.
    let expired = TimeMs(1_956_182_400_000);
    let reply = apply(&mut rows, &admit(3, "gb/lon/lon2", expired));
    assert_eq!(reply, Reply::Rejected(Rejection::SiteNotAllowed));
}
