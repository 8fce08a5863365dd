//! Runs the model test of rights.

use eunoe_sim::world::{Options, model};

#[test]
fn the_nodes_agree_with_the_model_of_rights() {
    for seed in 1..=4 {
        if let Err(violation) = model::check(seed, Options::default()) {
            panic!("seed {seed}: {violation}");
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

    /// Asserts that the model finds a bug, and shrinks its sequence to a few operations with a link and an erasure.
    fn assert_found(sabotage: Sabotage) {
        let options = Options {
            sabotage: Some(sabotage),
            ..Options::default()
        };
        let found = (1..=60).find_map(|seed| Some((seed, model::check(seed, options).err()?)));
        let (seed, found) = found.unwrap_or_else(|| panic!("{sabotage:?} was not found"));
        eprintln!("{sabotage:?}, found with seed {seed}: {found}");
        assert!(
            found.contains("Erase") && found.contains("Link") && found.lines().count() <= 10,
            "{found}"
        );
    }

    #[test]
    fn a_case_that_leaves_a_person_blocked_is_found() {
        assert_found(Sabotage::UnsettledCase);
    }

    #[test]
    fn a_visitor_who_misses_decisions_is_found() {
        assert_found(Sabotage::MissedDecisions);
    }
}
