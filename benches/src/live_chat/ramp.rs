//! Finds the highest rate that a system sustains: short probes estimate it, and long rounds decide it. No rate
//! runs twice in a round.

use super::load::Step;
use crate::Failure;

/// The lowest rate, in messages per second.
pub const FIRST_RATE: f64 = 100.0;
/// The factor between two neighbouring rates.
const RATE_FACTOR: f64 = 1.07;
/// The level of about a million messages per second, where a search ends at the latest.
const LEVEL_MAX: i32 = 136;
/// The longest stride of a search, in levels. It doubles the rate.
const STRIDE_MAX: i32 = 10;

/// The measurements of one system.
#[derive(Default)]
pub struct Ramp {
    /// The short runs that estimate the score.
    pub probes: Vec<Step>,
    /// The long runs of each round.
    pub rounds: Vec<Vec<Step>>,
    /// Why a search did not start or finish.
    pub obstacle: Option<String>,
    /// The level at which the next round starts.
    level: i32,
}

impl Ramp {
    /// Estimates the score, using `run` to measure a rate. A rate that fails is repeated once, because after one
    /// stall all rounds would otherwise start far too low.
    pub async fn probe(&mut self, run: impl AsyncFn(f64) -> Result<Step, Failure>) {
        let twice = async |rate| match run(rate).await? {
            step if step.passes() => Ok(step),
            _ => run(rate).await,
        };
        let found = search(0, STRIDE_MAX, &mut self.probes, twice).await;
        self.conclude(found);
    }

    /// The rate at which the next round starts.
    pub fn next_rate(&self) -> f64 {
        rate_of(self.level)
    }

    /// Adds a round, which starts at the result of the previous search.
    pub async fn round(&mut self, run: impl AsyncFn(f64) -> Result<Step, Failure>) {
        if self.obstacle.is_none() {
            let mut steps = Vec::new();
            let found = search(self.level, 1, &mut steps, run).await;
            self.rounds.push(steps);
            self.conclude(found);
        }
    }

    fn conclude(&mut self, found: Result<i32, Failure>) {
        match found {
            Ok(level) => self.level = level.max(0),
            Err(error) => self.obstacle = Some(error.to_string()),
        }
    }

    /// The median of the rounds' highest passed rates. A round without one counts as zero.
    pub fn score(&self) -> Option<&Step> {
        let mut bests: Vec<Option<&Step>> = self.rounds.iter().map(|steps| best(steps)).collect();
        let rate = |step: &Option<&Step>| step.map_or(0.0, |step| step.rate);
        bests.sort_by(|one, other| rate(one).total_cmp(&rate(other)));
        *bests.get(bests.len().checked_sub(1)? / 2)?
    }
}

fn rate_of(level: i32) -> f64 {
    (FIRST_RATE * RATE_FACTOR.powi(level)).round()
}

fn best(steps: &[Step]) -> Option<&Step> {
    let passed = steps.iter().filter(|step| step.passes());
    passed.max_by(|one, other| one.rate.total_cmp(&other.rate))
}

/// Returns a level that passes while the next one fails, or -1 if the lowest fails. The stride doubles until the
/// result changes, and bisections follow.
async fn search(
    mut level: i32,
    mut stride: i32,
    steps: &mut Vec<Step>,
    run: impl AsyncFn(f64) -> Result<Step, Failure>,
) -> Result<i32, Failure> {
    let mut passed = None;
    let mut failed = None;
    loop {
        let step = run(rate_of(level)).await?;
        let rate = step.rate;
        let p99_ms = step.p99_ms;
        let passes = step.passes();
        eprintln!("{rate} messages per second: p99 {p99_ms:.1} ms, passes: {passes}");
        steps.push(step);
        *(if passes { &mut passed } else { &mut failed }) = Some(level);
        level = match (passed, failed) {
            (Some(low), Some(high)) if high - low == 1 => return Ok(low),
            (Some(low), Some(high)) => i32::midpoint(low, high),
            (Some(LEVEL_MAX), None) => return Err("no rate failed".into()),
            (Some(low), None) => (low + stride).min(LEVEL_MAX),
            (None, _) if level == 0 => return Ok(-1),
            (None, _) => (level - stride).max(0),
        };
        stride = (2 * stride).min(STRIDE_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run on a system that is too slow from this rate on.
    fn with_capacity(capacity: f64) -> impl AsyncFn(f64) -> Result<Step, Failure> {
        async move |rate| {
            Ok(Step {
                rate,
                p99_ms: 50.0 * rate / capacity,
                delivered: 1,
                ..Step::default()
            })
        }
    }

    #[tokio::test]
    async fn score_is_the_median_round_whatever_the_probe_found() {
        for probed in [300.0, 3_000.0, 9_000.0] {
            let mut ramp = Ramp::default();
            ramp.probe(with_capacity(probed)).await;
            assert!(ramp.score().is_none());
            for capacity in [5_000.0, 50.0, 3_000.0] {
                ramp.round(with_capacity(capacity)).await;
            }
            let score = ramp.score().unwrap().rate;
            assert!((3_000.0 / RATE_FACTOR..3_000.0).contains(&score), "{score}");
        }
    }

    #[tokio::test]
    async fn one_stall_does_not_decide_the_estimate() {
        let mut ramp = Ramp::default();
        let has_stalled = std::cell::Cell::new(false);
        ramp.probe(async |rate| {
            with_capacity(if has_stalled.replace(true) { 3_000.0 } else { 1.0 })(rate).await
        })
        .await;
        assert!((3_000.0 / RATE_FACTOR..3_000.0).contains(&ramp.next_rate()));
    }

    #[tokio::test]
    async fn no_rate_is_recorded_twice() {
        let mut ramp = Ramp::default();
        ramp.probe(with_capacity(3_000.0)).await;
        ramp.round(with_capacity(2_000.0)).await;
        for steps in [&ramp.probes, &ramp.rounds[0]] {
            let rates = std::collections::BTreeSet::from_iter(steps.iter().map(|step| step.rate as u64));
            assert_eq!(rates.len(), steps.len());
        }
    }

    #[tokio::test]
    async fn fault_fails_a_fast_rate() {
        let mut ramp = Ramp::default();
        ramp.round(async |rate| {
            Ok(Step {
                fault: Some("a delivery was repeated".to_owned()),
                ..with_capacity(1e6)(rate).await?
            })
        })
        .await;
        assert!(ramp.score().is_none());
        assert_eq!(ramp.rounds[0].len(), 1);
    }

    #[tokio::test]
    async fn error_is_kept_as_the_obstacle() {
        let mut ramp = Ramp::default();
        ramp.probe(async |_| Err("a subscriber was lost".into())).await;
        ramp.round(with_capacity(3_000.0)).await;
        assert_eq!(ramp.obstacle.as_deref(), Some("a subscriber was lost"));
        assert!(ramp.score().is_none());
    }
}
