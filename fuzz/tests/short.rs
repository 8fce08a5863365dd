//! A short run of every fuzzer: its seeds, their neighbours, and seeded mutations.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use eunoe_fuzz::random::Random;
use eunoe_fuzz::{Case, TARGETS, Target, mutate, seeds};

/// Runs a case. A failure reports the input.
fn run(target: &Target, case: &Case, input: &[u8]) -> bool {
    let outcome = catch_unwind(AssertUnwindSafe(|| case.run(input)));
    outcome.unwrap_or_else(|_| {
        panic!(
            "{}, {}: failed on input {}",
            target.name,
            case.name,
            hex::encode(input)
        )
    })
}

fn check(name: &str) {
    let target = Target::named(name).expect("a target with this name");
    let seeds = seeds::of(target);
    let regressions = seeds::regressions(target);
    let cases = target.cases();
    let names: BTreeSet<&str> = cases.iter().map(|case| case.name).collect();
    assert_eq!(names.len(), cases.len(), "{name}: two cases have the same name");
    for case in seeds.keys().chain(regressions.keys()) {
        assert!(names.contains(case.as_str()), "{name} has no case {case}");
    }
    for case in &cases {
        let own = seeds.get(case.name).cloned().unwrap_or_default();
        // A decoder that accepts none of its seeds is not being exercised, unless it must reject every input.
        let is_accepted = own.iter().filter(|seed| run(target, case, seed)).count() > 0;
        assert!(
            is_accepted || target.refuses(case),
            "{name}: {} accepts none of its own seeds",
            case.name
        );
        for input in regressions.get(case.name).into_iter().flatten() {
            run(target, case, input);
        }
        for input in own
            .iter()
            .flat_map(|seed| mutate::neighbours(seed).take(target.mutations))
        {
            run(target, case, &input);
        }
        // Also use other cases' seeds, because one decoder's valid input is often close to another's.
        let all: Vec<Vec<u8>> = own.iter().chain(seeds.values().flatten()).cloned().collect();
        let mut random = Random::of(&format!("{name}/{}", case.name));
        for _ in 0..target.mutations / cases.len() + 1 {
            let pool = if random.below(4) == 0 { &all } else { &own };
            run(target, case, &mutate::mutation(pool, &mut random));
        }
    }
}

macro_rules! targets {
    ($($test:ident $name:literal),* $(,)?) => {
        $(#[test]
        fn $test() {
            check($name);
        })*

        #[test]
        fn every_target_has_a_test() {
            let tested = [$($name),*];
            let names: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
            assert_eq!(names, tested);
        }
    };
}

targets! {
    types "types",
    control "control",
    data "data",
    machines "machines",
    merkle "merkle",
    evidence "evidence",
    crypto "crypto",
    raft "raft",
    store "store",
    log_files "log-files",
    vault "vault",
    server "server",
    requests "requests",
    identity "identity",
    client "client",
    cli "cli",
}
