//! Runs the model test of rights.

use std::fs;
use std::path::Path;

use eunoe_sim::world::{Options, model};

#[test]
fn the_nodes_agree_with_the_model_of_rights() {
    for seed in 1..=3 {
        model::check(seed, Options::default()).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn the_nodes_agree_with_the_model_on_rare_sequences() {
    model::check_rare(1, Options::default()).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn a_cancelled_erasure_changes_nothing() {
    for seed in 1..=3 {
        model::cancelled::check(seed, Options::default())
            .unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn both_sides_of_a_move_agree_with_the_model() {
    for seed in 1..=3 {
        model::moved::check(seed, Options::default())
            .unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn what_is_protected_stays_and_what_is_due_goes() {
    for seed in 1..=3 {
        model::keeping::check(seed, Options::default())
            .unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn a_copy_from_the_feed_of_changes_equals_a_fresh_read() {
    for seed in 1..=2 {
        model::mirror::check(seed, Options::default())
            .unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
fn the_model_makes_every_call_that_changes_rights() {
    let exempt = [
        ("RequestErasure", "the service's method is `erase`"),
        ("RectifyMessage", "it changes no right"),
        ("RectifyAttribute", "it changes no right"),
        ("CreatePrivacyLink", "the simulator verifies no token"),
        ("OpenCase", "objections and reviews open the cases"),
        ("SetFileNumber", "it changes no right"),
        ("SetErasureBrake", "it gives erasures a hold, as the model does"),
        ("DecideBrakedErasures", "it cancels erasures or ends their hold"),
        ("ExtendCase", "it changes no right"),
        ("ConfirmIdentity", "it changes no right"),
    ];
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let calls = ["calls.rs", "moved.rs", "reads.rs"]
        .map(|name| fs::read_to_string(root.join("src/world/model").join(name)).unwrap());
    let calls = calls.concat().replace('_', "").replace("::", ".");
    for package in ["rights", "erasure"] {
        for file in fs::read_dir(root.join(format!("../../proto/eunoe/{package}/v1"))).unwrap() {
            let text = fs::read_to_string(file.unwrap().path()).unwrap();
            for (method, _) in text
                .lines()
                .filter_map(|line| line.trim().strip_prefix("rpc ")?.split_once('('))
            {
                let is_read = ["Get", "List", "Watch", "Describe"]
                    .iter()
                    .any(|it| method.starts_with(it));
                let is_called = calls.contains(&format!(".{}(", method.to_lowercase()));
                assert!(
                    is_read || is_called != exempt.iter().any(|(name, _)| *name == method),
                    "{method}"
                );
            }
        }
    }
}

#[test]
fn a_node_that_lacks_a_new_visitors_key_still_requires_their_consent() {
    for seed in 1..=4 {
        assert_eq!(
            model::late_key::offer(seed),
            Ok(Some("CONSENT_REQUIRED")),
            "seed {seed}"
        );
    }
}

#[cfg(feature = "sabotage")]
mod sabotage {
    use eunoe_types::sabotage::Sabotage;

    use super::*;

    /// Asserts that the model finds a bug, and shrinks its sequence to a few operations that include these.
    fn assert_found(sabotage: Sabotage, operations: &[&str]) {
        let options = Options {
            sabotage: Some(sabotage),
            ..Options::default()
        };
        let found = (1..=60).find_map(|seed| Some((seed, model::check(seed, options).err()?)));
        let (seed, found) = found.unwrap_or_else(|| panic!("{sabotage:?} was not found"));
        eprintln!("{sabotage:?}, found with seed {seed}: {found}");
        assert!(
            operations.iter().all(|it| found.contains(it)) && found.lines().count() <= 10,
            "{found}"
        );
    }

    #[test]
    fn a_case_that_leaves_a_person_blocked_is_found() {
        assert_found(Sabotage::UnsettledCase, &["Erase", "Link"]);
    }

    #[test]
    fn a_visitor_who_misses_decisions_is_found() {
        assert_found(Sabotage::MissedDecisions, &["Erase", "Link"]);
    }

    #[test]
    fn a_reused_name_that_escapes_decisions_is_found() {
        assert_found(Sabotage::SeparateKeys, &["Erase"]);
    }

    #[test]
    fn a_clearance_that_ignores_a_restriction_is_found() {
        assert_found(Sabotage::IgnoredRestriction, &["Days"]);
    }

    #[test]
    fn a_waiting_person_whose_restriction_is_ignored_is_found() {
        let options = Options {
            sabotage: Some(Sabotage::WaitingCountsAsGone),
            ..Options::default()
        };
        let found = (1..=60).find_map(|seed| Some((seed, model::cancelled::check(seed, options).err()?)));
        let (seed, found) = found.expect("the bug is found");
        eprintln!("found with seed {seed}: {found}");
        assert!(found.contains("Restrict") && found.contains("Days"), "{found}");
    }

    #[test]
    fn a_removal_that_takes_too_much_or_too_little_is_found() {
        for (sabotage, violation) in [
            (Sabotage::CompletionAsWithdrawal, "is lost"),
            (Sabotage::KeptKeyKeepsAll, "outlives its end"),
        ] {
            let options = Options {
                sabotage: Some(sabotage),
                ..Options::default()
            };
            let found = (1..=60).find_map(|seed| Some((seed, model::keeping::check(seed, options).err()?)));
            let (seed, found) = found.unwrap_or_else(|| panic!("{sabotage:?} was not found"));
            eprintln!("{sabotage:?}, found with seed {seed}: {found}");
            assert!(found.contains(violation), "{found}");
        }
    }

    #[test]
    fn a_change_that_the_feed_loses_is_found() {
        let options = Options {
            sabotage: Some(Sabotage::UnreportedCancellation),
            ..Options::default()
        };
        let found = (1..=20).find_map(|seed| model::mirror::check(seed, options).err());
        let found = found.expect("the bug is found");
        assert!(found.contains("lacks [(") && found.contains("Cancel"), "{found}");
    }

    #[test]
    fn a_start_that_consents_again_is_found() {
        assert_found(Sabotage::RepeatedConsent, &["Start"]);
    }
}
