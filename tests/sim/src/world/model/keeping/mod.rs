//! The model test of removals. Two invariants must hold after every call of a random sequence: whatever a hold or a
//! restriction protects can still be decrypted, and whatever is due and protected by nothing is gone. Reads would
//! withhold both, so this looks at the stored rows.

mod expected;
mod plan;
mod run;

use super::super::World;
use super::super::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use super::sequence::Violation;
use plan::Plan;

/// Number of sequences of a seed. They run concurrently, each in its own tenant.
const PLANS: usize = 12;

/// Runs the sequences of a seed.
///
/// # Errors
///
/// A violation, and a sequence that leads to one and from which no single call can be deleted.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || World::new(seed, options).check_keeping())
}

impl World {
    fn check_keeping(mut self) -> Result<(), String> {
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        let plans = (0..PLANS).map(|_| Plan::random(&mut self.random)).collect();
        let Some(mut found) = self.find_violation(plans)? else {
            return Ok(());
        };
        for length in [8, 4, 2, 1] {
            while let Some(shorter) = self.find_violation(found.0.shortened_by(length))? {
                found = shorter;
            }
        }
        let (plan, violation) = found;
        let calls = plan.calls.iter().map(|call| format!("\n    {call:?}"));
        Err(format!(
            "{violation}; with {:?}, the calls were:{}",
            plan.retention,
            String::from_iter(calls)
        ))
    }

    /// Runs plans concurrently, and returns the shortest start of one that ends with a violation.
    fn find_violation(&mut self, plans: Vec<Plan>) -> Result<Option<(Plan, Violation)>, String> {
        let results = self.run_in_own_tenants(plans, |sequence, mut plan| async move {
            let (length, violation) = Box::pin(run::run(sequence, &plan)).await.err()?;
            plan.calls.truncate(length);
            Some((plan, violation))
        })?;
        Ok(results
            .into_iter()
            .flatten()
            .min_by_key(|(plan, _)| plan.calls.len()))
    }
}
