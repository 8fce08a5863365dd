//! The model test of rights: random sequences of operations run on a cluster without faults, and against a plain model
//! of who may see what. Nothing may be served against a right, no other person's data may be lost, and a DPO must be
//! able to end every blocked state.

mod calls;
mod expected;
pub mod late_key;
mod ops;
mod sequence;

use eunoe_types::TenantId;
use futures::FutureExt as _;
use futures::future::join_all;

use super::World;
use super::faults::nemesis::MS;
use super::net::Micros;
use super::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use ops::Op;
use sequence::{Sequence, Violation};

/// Number of sequences of a seed. They run concurrently, each in its own tenant.
const SEQUENCES: usize = 16;
/// Number of random operations of a sequence.
const LENGTH: usize = 36;
/// All sequences of a batch must end within this time.
const BATCH_MAX: Micros = 600_000 * MS;
/// The review of a hold is due after more days than any simulation lasts.
const REVIEW_DAYS: u32 = 1_000;

/// A sequence that ends with a violation.
struct Failure {
    ops: Vec<Op>,
    violation: Violation,
}

/// Runs the sequences of a seed.
///
/// # Errors
///
/// A violation, and a sequence that leads to one and from which no single operation can be deleted.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || World::new(seed, options).check_model())
}

impl World {
    fn check_model(mut self) -> Result<(), String> {
        self.bootstrap();
        if !self.run_until(BOOTSTRAP_MAX, World::all_serve) {
            return Err("the realm did not bootstrap".to_owned());
        }
        let sequences = (0..SEQUENCES)
            .map(|_| ops::sequence(&mut self.random, LENGTH))
            .collect();
        let Some(mut failure) = self.shortest_failure(sequences)? else {
            return Ok(());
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
            match self.shortest_failure((0..failure.ops.len()).step_by(run).map(without).collect())? {
                Some(shorter) => failure = shorter,
                None => run /= 2,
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
        }
    }

    /// Runs sequences concurrently, and returns the one that fails after the fewest operations.
    fn shortest_failure(&mut self, sequences: Vec<Vec<Op>>) -> Result<Option<Failure>, String> {
        let runs = sequences.into_iter().enumerate().map(|(number, mut ops)| {
            let sequence = self.sequence(number);
            async move {
                let (length, violation) = Box::pin(sequence.run(&ops)).await.err()?;
                ops.truncate(length);
                Some(Failure { ops, violation })
            }
        });
        let batch = self.clients.spawn(join_all(runs.collect::<Vec<_>>()));
        self.run_until_finished(BATCH_MAX, &batch);
        let failures = batch
            .now_or_never()
            .ok_or("the sequences did not end")?
            .map_err(|error| error.to_string())?;
        Ok(failures
            .into_iter()
            .flatten()
            .min_by_key(|failure| failure.ops.len()))
    }
}
