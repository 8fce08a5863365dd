//! Finds the highest rate that passes: doubles the rate until it fails, and then bisects.

use super::load::Step;
use crate::Failure;

/// The first rate, in messages per second.
pub const FIRST_RATE: f64 = 100.0;
/// The ramp ends here at the latest.
const RATE_MAX: f64 = 1e6;
/// Four bisections narrow a factor of two to 4.4%.
const BISECTIONS: usize = 4;

/// The result of a search.
#[derive(Default)]
pub struct Ramp {
    /// All attempts, in the order in which they ran.
    pub steps: Vec<Step>,
    /// Why the search did not start or finish.
    pub obstacle: Option<String>,
}

impl Ramp {
    /// Searches, using `run` to measure a rate.
    pub async fn search(run: impl AsyncFn(f64) -> Result<Step, Failure>) -> Self {
        let mut ramp = Self::default();
        ramp.obstacle = ramp.narrow(run).await.err().map(|error| error.to_string());
        ramp
    }

    /// The step with the highest rate that passed.
    pub fn best(&self) -> Option<&Step> {
        let passed = self.steps.iter().filter(|step| step.passes());
        passed.max_by(|one, other| one.rate.total_cmp(&other.rate))
    }

    async fn narrow(&mut self, run: impl AsyncFn(f64) -> Result<Step, Failure>) -> Result<(), Failure> {
        let mut high = FIRST_RATE;
        while self.passes(&run, high).await? {
            high *= 2.0;
            if high > RATE_MAX {
                return Err("no rate failed".into());
            }
        }
        let Some(mut low) = self.best().map(|step| step.rate) else {
            return Ok(());
        };
        for _ in 0..BISECTIONS {
            let middle = (low * high).sqrt().round();
            if self.passes(&run, middle).await? {
                low = middle;
            } else {
                high = middle;
            }
        }
        Ok(())
    }

    /// A rate that was only too slow gets a second attempt, so that one stall of the disk does not decide.
    async fn passes(
        &mut self,
        run: &impl AsyncFn(f64) -> Result<Step, Failure>,
        rate: f64,
    ) -> Result<bool, Failure> {
        for _ in 0..2 {
            let step = run(rate).await?;
            let (passes, has_fault) = (step.passes(), step.fault.is_some());
            eprintln!(
                "{rate} messages per second: p99 {:.1} ms, passes: {passes}",
                step.p99_ms
            );
            self.steps.push(step);
            if passes || has_fault {
                return Ok(passes);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(rate: f64, p99_ms: f64) -> Step {
        Step {
            rate,
            p99_ms,
            delivered: 1,
            ..Step::default()
        }
    }

    #[tokio::test]
    async fn search_ends_just_below_the_capacity() {
        let ramp = Ramp::search(async |rate| Ok(step(rate, rate / 60.0))).await;
        let best = ramp.best().unwrap().rate;
        assert!((2_860.0..3_000.0).contains(&best), "{best}");
        assert_eq!(ramp.obstacle, None);
    }

    #[tokio::test]
    async fn fault_fails_a_fast_rate_without_a_second_attempt() {
        let fault = Some("a delivery was repeated".to_owned());
        let ramp = Ramp::search(async |rate| {
            Ok(Step {
                fault: fault.clone(),
                ..step(rate, 1.0)
            })
        })
        .await;
        assert!(ramp.best().is_none());
        assert_eq!(ramp.steps.len(), 1);
    }

    #[tokio::test]
    async fn error_is_kept_as_the_obstacle() {
        let ramp = Ramp::search(async |_| Err("a subscriber was lost".into())).await;
        assert_eq!(ramp.obstacle.as_deref(), Some("a subscriber was lost"));
    }
}
