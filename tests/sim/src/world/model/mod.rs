//! The model test of rights: random sequences of operations run on a cluster without faults, and against a plain model
//! of who may see what. Nothing may be served against a right, no other person's data may be lost, and a DPO must be
//! able to end every blocked state.

mod calls;
pub mod cancelled;
mod compare;
mod erasures;
mod expected;
pub mod keeping;
pub mod late_key;
pub mod mirror;
pub mod moved;
mod ops;
mod people;
mod rare;
mod reads;
mod refusals;
mod reuse;
mod sequence;
pub mod starts;
mod waiting;

use std::sync::Arc;

use eunoe_types::TenantId;
use futures::FutureExt as _;
use futures::future::join_all;
use rand::rngs::SmallRng;
use tokio_util::sync::CancellationToken;

use super::World;
use super::faults::day_jumps::DAYS_MS;
use super::faults::nemesis::MS;
use super::net::Micros;
use super::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use ops::Step;
use sequence::{Sequence, Violation};

/// Number of sequences of a seed. They run concurrently, each in its own tenant.
const SEQUENCES: usize = 16;
/// Number of random operations of a sequence.
const LENGTH: usize = 36;
/// All sequences of a batch must end within this time.
const BATCH_MAX: Micros = 600_000 * MS;
/// Seconds in which the nodes confirm a new day and close the idle conversations.
const EXPIRY_S: u32 = 10;
/// The review of a hold is due after more days than any simulation lasts.
const REVIEW_DAYS: u32 = 1_000;

/// A sequence that ends with a violation.
struct Failure {
    ops: Vec<Step>,
    violation: Violation,
}

/// Runs the sequences of a seed.
///
/// # Errors
///
/// A violation, and a sequence that leads to one and from which no single operation can be deleted.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    check_with(seed, options, |random| {
        let sequences = (0..SEQUENCES).map(|number| match number % 4 {
            0 => ops::sequence_with_reuse(random, LENGTH),
            _ => ops::sequence(random, LENGTH),
        });
        sequences.collect()
    })
}

/// Runs the sequences that few seeds contain.
///
/// # Errors
///
/// As for [`check`].
pub fn check_rare(seed: u64, options: Options) -> Result<(), String> {
    check_with(seed, options, |_| rare::sequences())
}

fn check_with(
    seed: u64,
    options: Options,
    sequences: fn(&mut SmallRng) -> Vec<Vec<Step>>,
) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || {
        let mut world = World::new(seed, options);
        world.bootstrap();
        if !world.run_until(BOOTSTRAP_MAX, World::all_serve) {
            return Err("the realm did not bootstrap".to_owned());
        }
        let sequences = sequences(&mut world.random);
        world.check_sequences(sequences)
    })
}

impl World {
    /// Runs sequences, and shortens one that ends with a violation.
    fn check_sequences(&mut self, sequences: Vec<Vec<Step>>) -> Result<(), String> {
        let mut failure = match self.run_batch(sequences)? {
            Ok(()) => return Ok(()),
            Err(failure) => failure,
        };
        // Delete runs of operations, and shorter runs once that no longer keeps the violation.
        let mut run = 8;
        while run > 0 {
            let without = |at: usize| {
                [
                    &failure.ops[..at],
                    failure.ops.get(at + run..).unwrap_or_default(),
                ]
                .concat()
            };
            match self.run_batch((0..failure.ops.len()).step_by(run).map(without).collect())? {
                Err(shorter) => failure = shorter,
                Ok(()) => run /= 2,
            }
        }
        let lines: Vec<String> = failure.ops.iter().map(|op| format!("\n    {op:?}")).collect();
        Err(format!(
            "{}; the operations were:{}",
            failure.violation,
            lines.concat()
        ))
    }

    /// Starts a sequence in a new tenant.
    fn sequence(&self, number: usize) -> Sequence {
        Sequence {
            caller: self.caller(0),
            nodes: self.callable_nodes(),
            tenant: TenantId::new(&format!("t{}-{number}", self.now)).expect("a valid tenant name"),
            review: self.clocks.common_time().after_days(REVIEW_DAYS),
            model: expected::Model::default(),
            count: number,
            recipient: Default::default(),
            days: Default::default(),
            may_move: true,
            left_behind: Vec::new(),
        }
    }

    /// Runs sequences concurrently, and returns the shortest failure.
    fn run_batch(&mut self, sequences: Vec<Vec<Step>>) -> Result<Result<(), Failure>, String> {
        let mut results = self.run_in_own_tenants(sequences, |sequence, ops| async move {
            let result = Box::pin(sequence.run(&ops)).await;
            result.map_err(|(length, violation)| Failure {
                ops: ops[..length].to_vec(),
                violation,
            })
        })?;
        results.sort_by_key(|result| result.as_ref().err().map(|failure| failure.ops.len()));
        Ok(results.into_iter().collect())
    }

    /// Runs each input concurrently in a new tenant. Two weeks pass once all have asked for that or have ended.
    fn run_in_own_tenants<I, F>(
        &mut self,
        inputs: Vec<I>,
        run: impl Fn(Sequence, I) -> F,
    ) -> Result<Vec<F::Output>, String>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        self.run_with_pause(inputs, run, |_| Ok(()))
    }

    /// Likewise, and calls `pause` after the two weeks, while all inputs still wait.
    fn run_with_pause<I, F>(
        &mut self,
        inputs: Vec<I>,
        run: impl Fn(Sequence, I) -> F,
        pause: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Result<Vec<F::Output>, String>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        let running = Arc::new(());
        let passed = CancellationToken::new();
        let runs = inputs.into_iter().enumerate().map(|(number, input)| {
            let sequence = Sequence {
                days: (Some(Arc::clone(&running)), passed.clone()),
                ..self.sequence(number)
            };
            run(sequence, input)
        });
        let batch = self.clients.spawn(join_all(runs.collect::<Vec<_>>()));
        self.run_until(BATCH_MAX, |_| Arc::strong_count(&running) == 1);
        if !self.run_until_finished(MS, &batch) {
            self.clocks.advance_all(DAYS_MS);
            for _ in 0..EXPIRY_S {
                self.confirm_days();
                self.run_for(1_000 * MS);
            }
            pause(self)?;
            passed.cancel();
        }
        self.run_until_finished(BATCH_MAX, &batch);
        let results = batch.now_or_never().ok_or("the sequences did not end")?;
        results.map_err(|error| error.to_string())
    }
}
