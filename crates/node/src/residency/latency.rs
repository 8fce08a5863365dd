//! Latency probing. Measures the round-trip time to other nodes, which bounds their distance, and records it
//! in the control group (ADR 14). Probes test both a node's key and its possession of data that this node
//! also has, because a key can be anywhere.
//!
//! Only nodes whose sites an operator has recorded probe or are probed. A cluster without such records has
//! nothing to compare against and does no probing.
//!
//! If an operator has set a distance limit, this node reports another as beyond it only after three
//! consecutive rounds.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env::{self, SystemEntropy};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::{KeyRegistration, UNSIGNED};
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, PeerLatency, Reply, RoundTrips};
use eunoe_crypto::Entropy as _;
use eunoe_evidence::{Coordinates, reach_km};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::{Instant, sleep};

/// How often a node checks for something new to measure.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between rounds over the same nodes.
const ROUND_INTERVAL: Duration = Duration::from_mins(10);
/// The interval if some nodes did not respond, the report was not committed, or a distance limit is set.
const RETRY_INTERVAL: Duration = Duration::from_mins(1);
/// The interval while a node has only recently appeared to be beyond the limit.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Consecutive rounds beyond the limit before a node is reported. A single round may be a latency spike.
const FAR_ROUNDS: u32 = 3;
/// Probes per node.
const PROBES: usize = 32;
/// Number of responses that must be at least as fast as the reported bound. If the clock stops with a
/// suspended machine while a response is in flight, that response appears too fast.
const AGREEING: usize = 3;
/// Rows that a node must return in one probe. A node with only two thirds of all rows nearby has all of these
/// in one probe out of 600.
const ROWS: usize = 16;
/// Minimum interval between reports of changed round-trip times, because network latency varies throughout
/// the day.
const CHANGE_REPORT_INTERVAL: Duration = Duration::from_hours(1);
/// Interval after which an unchanged measurement is reported again. Verifiers of a report reject attestations
/// that are two days old.
const REPEAT_REPORT_INTERVAL: Duration = Duration::from_hours(24);

/// The coordinates of the nodes whose sites are recorded.
type NodeLocations = BTreeMap<NodeId, Coordinates>;

/// The nodes that responded, with their round-trip times.
type Measurements = Vec<PeerLatency>;

/// The inputs of a probing round.
#[derive(PartialEq)]
struct RoundInputs {
    locations: NodeLocations,
    /// The distance limit in kilometres, if any.
    limit_km: Option<u64>,
}

/// The number of consecutive rounds in which each node appeared to be beyond the limit.
#[derive(Default)]
struct ConsecutiveViolations(BTreeMap<NodeId, u32>);

impl ConsecutiveViolations {
    /// Removes measurements that exceed the limit but have not yet done so for enough rounds. Returns whether
    /// there were any.
    fn filter_unconfirmed(&mut self, answers: &mut Measurements, limit_km: Option<u64>) -> bool {
        let all = answers.len();
        answers.retain(|answer| {
            let is_near = limit_km.is_none_or(|km| answer.shows_within(km));
            let rounds = self.0.entry(answer.peer).or_default();
            *rounds = if is_near { 0 } else { rounds.saturating_add(1) };
            is_near || *rounds >= FAR_ROUNDS
        });
        answers.len() < all
    }
}

/// Probes for as long as the node runs.
pub(crate) async fn measure(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    // The last round's inputs, and when the next round is due.
    let mut measured: Option<(RoundInputs, Instant)> = None;
    let mut reported: Option<(Measurements, Instant)> = None;
    let mut violations = ConsecutiveViolations::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let control = shared.groups()?.control().clone();
        let inputs = control.with_view(|view| {
            Ok::<_, Fault>(RoundInputs {
                locations: locations(&shared, view)?,
                limit_km: control::distance_limit(view)?,
            })
        })??;
        let same = measured.as_ref().filter(|(previous, _)| *previous == inputs);
        match same {
            Some((_, due)) if Instant::now() < *due => continue,
            Some(_) => {}
            // The last report was based on other locations or another limit.
            None => reported = None,
        }
        let mut answers = round(&shared, &inputs.locations).await;
        let showed_data = answers.iter().all(|answer| answer.data_micros.is_some());
        let mut is_done =
            showed_data && answers.len() + 1 >= inputs.locations.len() && inputs.limit_km.is_none();
        let has_unconfirmed = violations.filter_unconfirmed(&mut answers, inputs.limit_km);
        if !answers.is_empty() && should_report(reported.as_ref(), &answers, inputs.limit_km, Instant::now())
        {
            if propose_measurements(&shared, answers.clone()).await? {
                reported = Some((answers, Instant::now()));
            } else {
                is_done = false;
            }
        }
        let interval = match (has_unconfirmed, is_done) {
            (true, _) => RECHECK_INTERVAL,
            (false, true) => ROUND_INTERVAL,
            (false, false) => RETRY_INTERVAL,
        };
        measured = Some((inputs, Instant::now() + interval));
    }
}

/// Returns the nodes' coordinates from their site records. Empty while this node's key is unregistered,
/// because its attestations would not be accepted.
fn locations(shared: &NodeContext, view: &dyn StateView) -> Result<NodeLocations, Fault> {
    let mut locations = NodeLocations::new();
    if shared.signer.registration_status(view)? != KeyRegistration::Own {
        return Ok(locations);
    }
    for node in control::nodes(view)? {
        if node.state.is_admitted()
            && let Some(coordinates) = control::coordinates(view, &node.site)?
        {
            locations.insert(node.id, coordinates);
        }
    }
    Ok(locations)
}

/// Probes every other node in turn.
async fn round(shared: &NodeContext, locations: &NodeLocations) -> Measurements {
    let own = shared.config.node_id;
    let mut answers = Measurements::new();
    let mut too_near = 0;
    let Some(here) = locations.get(&own) else {
        return answers;
    };
    for (peer, there) in locations.iter().filter(|(node, _)| **node != own) {
        // A node that does not respond is probed in a later round.
        let Some(micros) = probe_key(shared, *peer).await else {
            continue;
        };
        let within_km = reach_km(micros);
        let apart_km = here.apart_km(*there);
        if apart_km > within_km {
            too_near += 1;
            tracing::warn!(
                node = %peer, within_km, apart_km,
                "a node responds faster than light can travel between the two sites: its declared site or \
                 a site's recorded coordinates are wrong"
            );
        }
        answers.push(PeerLatency {
            peer: *peer,
            micros,
            data_micros: probe_data(shared, *peer).await,
        });
    }
    shared.set_too_near(too_near);
    answers
}

async fn probe_key(shared: &NodeContext, peer: NodeId) -> Option<u64> {
    let mut answers = Vec::with_capacity(PROBES);
    for _ in 0..PROBES {
        answers.push(shared.peers.round_trip(peer).await.ok()?);
    }
    bound(answers)
}

/// Measures how fast a node returns rows that this node drew at random. `None` if it fails to, as a lagging
/// node may.
async fn probe_data(shared: &NodeContext, peer: NodeId) -> Option<NonZeroU64> {
    let mut answers = Vec::with_capacity(PROBES);
    for _ in 0..PROBES {
        let mut draws = [[0; 16]; ROWS];
        for draw in &mut draws {
            SystemEntropy.fill(draw).ok()?;
        }
        let control = shared.group(GroupId::CONTROL)?;
        let rows = control.with_view(|view| control::drawn_rows(view, &draws));
        let rows = rows.ok()?.ok().filter(|rows| !rows.is_empty())?;
        answers.extend(shared.peers.prove_possession(peer, rows).await);
    }
    NonZeroU64::new(bound(answers)?)
}

/// Returns the microseconds within which enough responses arrived, rounded up so that an unchanged network
/// yields a stable value.
fn bound(mut answers: Vec<Duration>) -> Option<u64> {
    answers.sort_unstable();
    let micros = answers.get(AGREEING - 1)?.as_micros();
    let micros = u64::try_from(micros).ok()?.checked_add(1)?;
    // Keep the three most significant bits.
    let step = 1 << micros.ilog2().saturating_sub(2);
    micros.checked_next_multiple_of(step)
}

/// Returns whether to report the measurements, given the last report. Reports immediately if a node or its
/// data appears for the first time, or if a node crosses the distance limit in either direction. Otherwise a
/// failed data probe can wait, or a node could fill the log by failing every other one.
fn should_report(
    reported: Option<&(Measurements, Instant)>,
    answers: &[PeerLatency],
    limit_km: Option<u64>,
    now: Instant,
) -> bool {
    let is_near = |answer: &PeerLatency| limit_km.map(|km| answer.shows_within(km));
    reported.is_none_or(|(before, at)| {
        let covers = |previous: &PeerLatency, answer: &PeerLatency| {
            previous.peer == answer.peer
                && (previous.data_micros.is_some() || answer.data_micros.is_none())
                && is_near(previous) == is_near(answer)
        };
        let is_new = |answer: &PeerLatency| !before.iter().any(|previous| covers(previous, answer));
        let interval = match before == answers {
            true => REPEAT_REPORT_INTERVAL,
            false => CHANGE_REPORT_INTERVAL,
        };
        answers.iter().any(is_new) || now.saturating_duration_since(*at) >= interval
    })
}

/// Proposes the measurements and returns whether they were committed.
async fn propose_measurements(shared: &NodeContext, answers: Measurements) -> Result<bool, NodeError> {
    let attestation = shared.signer.sign(RoundTrips {
        node: shared.config.node_id,
        answers,
        time: env::now(),
        signature: UNSIGNED,
    });
    let command = Command::AttestRoundTrips(attestation).encode();
    let reply = shared.groups()?.propose_control(command.into()).await;
    Ok(reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn micros(answers: &[u64]) -> Vec<Duration> {
        answers.iter().copied().map(Duration::from_micros).collect()
    }

    #[test]
    fn bound_is_never_below_the_times_of_several_responses() {
        for (answers, expected) in [
            (&[900, 310, 300, 305][..], Some(320)),
            // The clock stopped during two of the probes.
            (&[1, 9_000, 2, 9_500, 9_100], Some(10_240)),
            (&[0, 0, 0], Some(1)),
            (&[7, 7, 7], Some(8)),
            (&[300, 300], None),
        ] {
            assert_eq!(bound(micros(answers)), expected, "{answers:?}");
        }
        for took in 1..5_000 {
            let found = bound(micros(&[took; AGREEING])).unwrap();
            assert!(found > took && found <= (took + 1) * 5 / 4 + 1, "{took}: {found}");
        }
    }

    #[test]
    fn changed_times_are_reported_hourly_and_unchanged_ones_daily() {
        let answered = |peer, micros, data| PeerLatency {
            peer: NodeId(peer),
            micros,
            data_micros: NonZeroU64::new(data),
        };
        let one = vec![answered(2, 320, 0)];
        let other = vec![answered(2, 384, 0)];
        let more = vec![answered(2, 320, 0), answered(3, 320, 0)];
        let data = vec![answered(2, 320, 640)];
        let started = Instant::now();
        assert!(should_report(None, &one, None, started));
        assert!(!should_report(
            Some(&(data.clone(), started)),
            &one,
            None,
            started
        ));
        // Unless the node is beyond the limit without its data probe.
        assert!(should_report(
            Some(&(data.clone(), started)),
            &one,
            Some(100),
            started
        ));
        assert!(!should_report(
            Some(&(data.clone(), started)),
            &data,
            Some(100),
            started
        ));
        let reported = (one.clone(), started);
        for (answers, passed, expected) in [
            (&more, Duration::ZERO, true),
            (&data, Duration::ZERO, true),
            (&other, Duration::ZERO, false),
            (&other, CHANGE_REPORT_INTERVAL, true),
            (&one, CHANGE_REPORT_INTERVAL, false),
            (&one, REPEAT_REPORT_INTERVAL, true),
        ] {
            let found = should_report(Some(&reported), answers, None, started + passed);
            assert_eq!(found, expected, "{answers:?} after {passed:?}");
        }
    }

    #[test]
    fn node_is_reported_beyond_the_limit_after_three_rounds() {
        let answered = |data| PeerLatency {
            peer: NodeId(2),
            micros: 320,
            data_micros: NonZeroU64::new(data),
        };
        let mut violations = ConsecutiveViolations::default();
        // 30 ms allows up to 4,500 km. A node that returns no data can be anywhere.
        for (data, is_reported, has_unconfirmed) in [
            (30_000, false, true),
            (0, false, true),
            (640, true, false),
            (30_000, false, true),
            (30_000, false, true),
            (30_000, true, false),
            (30_000, true, false),
            (640, true, false),
        ] {
            let mut answers = vec![answered(data)];
            assert_eq!(
                violations.filter_unconfirmed(&mut answers, Some(1_000)),
                has_unconfirmed,
                "{data}"
            );
            assert_eq!(!answers.is_empty(), is_reported, "{data}");
        }
        let mut answers = vec![answered(0)];
        assert!(!violations.filter_unconfirmed(&mut answers, None) && answers.len() == 1);
    }
}
