//! A cancelled erasure changes nothing. Each generated sequence runs with a waiting erasure and its cancellation, and
//! without both. Everything that can be observed afterwards must agree. This needs no model of what is right.

mod plan;
mod run;

use std::fmt::Write as _;

use crate::world::World;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use plan::Plan;
use run::{Outcome, Run, Variant};

/// Number of sequences of a seed. They run concurrently, each in its own tenant.
const PLANS: usize = 8;
/// After this many rounds, a sequence whose runs still refuse different calls is given up.
const ROUNDS_MAX: usize = 6;

/// Runs the sequences of a seed.
///
/// # Errors
///
/// A difference, and a sequence that leads to one and from which no single call can be deleted.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || World::new(seed, options).check_cancellations())
}

/// A sequence whose runs differ.
struct Difference {
    plan: Plan,
    what: String,
}

impl World {
    fn check_cancellations(mut self) -> Result<(), String> {
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        let plans = (0..PLANS).map(|_| Plan::random(&mut self.random)).collect();
        let Some(mut found) = self.find_difference(plans)? else {
            return Ok(());
        };
        for length in [8, 4, 2, 1] {
            while let Some(shorter) = self.find_difference(found.plan.shortened_by(length))? {
                found = shorter;
            }
        }
        let mut report = format!("a cancelled erasure changed {}; the calls were:", found.what);
        for line in found.plan.describe() {
            let _infallible = write!(report, "\n    {line}");
        }
        Err(report)
    }

    /// Runs both variants of each plan, and returns the shortest that differs.
    ///
    /// A fence refuses calls, and a reused name accepts calls that its former key would refuse. Such calls are left out
    /// of both variants, which then run again.
    fn find_difference(&mut self, mut plans: Vec<Plan>) -> Result<Option<Difference>, String> {
        let mut found = Vec::new();
        for _ in 0..ROUNDS_MAX {
            if plans.is_empty() {
                break;
            }
            let runs = plans
                .iter()
                .flat_map(|plan| [Variant::With, Variant::Without].map(|it| (plan.clone(), it)));
            let outcomes = self.run_in_own_tenants(runs.collect(), |sequence, (plan, variant)| {
                Box::pin(Run::new(sequence, plan, variant).finish())
            })?;
            let mut again = Vec::new();
            for (mut plan, pair) in plans.into_iter().zip(outcomes.chunks(2)) {
                let what = match pair {
                    [Ok(with), Ok(without)] if plan.leave_out(&with.refused, &without.refused) => {
                        again.push(plan);
                        continue;
                    }
                    [Ok(with), Ok(without)] => Outcome::difference(with, without),
                    failed => failed.iter().find_map(|it| it.as_ref().err().cloned()),
                };
                found.extend(what.map(|what| Difference { plan, what }));
            }
            plans = again;
        }
        Ok(found.into_iter().min_by_key(|it| it.plan.calls.len()))
    }
}
