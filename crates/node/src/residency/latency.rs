//! Measures how soon other nodes answer, which bounds how far away they are, and says so in the control group's log (ADR 14): with
//! their keys, and with the data that this node has as well, because a key can be anywhere.
//!
//! Only nodes are measured whose sites an operator recorded, and only by such nodes: a cluster without records has nothing to
//! compare, and nothing is measured there.
//!
//! Where an operator wants far nodes to be suspended, this one says of a node that it is far after three rounds in a row.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Answered, Command, Reply, RoundTrips};
use eunoe_crypto::Entropy as _;
use eunoe_evidence::{Coordinates, reach_km};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::{Instant, sleep};

use crate::context::Shared;
use crate::custody::attester::{Registered, UNSIGNED};
use crate::env::{self, SystemEntropy};
use crate::error::NodeError;

/// How often a node looks whether there is something new to measure.
const LOOK_PAUSE: Duration = Duration::from_secs(5);
/// How often it measures the same nodes again.
const ROUND_PAUSE: Duration = Duration::from_secs(600);
/// The same, if not all of them answered, or the log did not take it, or if far nodes are to be suspended.
const RETRY_PAUSE: Duration = Duration::from_secs(60);
/// The same, if one looks far and has not for long.
const DOUBT_PAUSE: Duration = Duration::from_secs(10);
/// Rounds in a row after which a node that looks far is far: one may have met a slow moment.
const FAR_ROUNDS: u32 = 3;
/// Questions to each node.
const PROBES: usize = 32;
/// So many answers must have been there as soon. A clock that stood still with its machine while an answer was on its way makes that
/// one look too near.
const AGREEING: usize = 3;
/// Rows that a node has to show at once. Whoever has two thirds of all rows near by has all of these in one question of 600.
const ROWS: usize = 16;
/// The log hears of other times only so often, because networks change all day.
const NEWS_PAUSE: Duration = Duration::from_secs(3_600);
/// It hears the same again after so long. Whoever reads a report takes no word that is two days old.
const REPEAT_PAUSE: Duration = Duration::from_secs(24 * 3_600);

/// Nodes with a record of their sites.
type Places = BTreeMap<NodeId, Coordinates>;

/// Who answered, and how soon.
type Answers = Vec<Answered>;

/// What a round goes by.
#[derive(PartialEq)]
struct Scene {
    places: Places,
    /// How many kilometres are too far, if any are.
    limit_km: Option<u64>,
}

/// How many rounds in a row nodes have looked far.
#[derive(Default)]
struct Doubts(BTreeMap<NodeId, u32>);

impl Doubts {
    /// Takes out answers that look far and have not for long; says whether there was one.
    fn sift(&mut self, answers: &mut Answers, limit_km: Option<u64>) -> bool {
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

/// Measures for as long as the node lives.
pub(crate) async fn measure(shared: Arc<Shared>) -> Result<(), NodeError> {
    // Whom it measured last, and when it does again.
    let mut measured: Option<(Scene, Instant)> = None;
    let mut said: Option<(Answers, Instant)> = None;
    let mut doubts = Doubts::default();
    loop {
        sleep(LOOK_PAUSE).await;
        let control = shared.groups()?.control().clone();
        let scene = control.with_view(|view| {
            Ok::<_, Fault>(Scene {
                places: places(&shared, view)?,
                limit_km: control::distance_limit(view)?,
            })
        })??;
        let same = measured.as_ref().filter(|(known, _)| *known == scene);
        match same {
            Some((_, again)) if Instant::now() < *again => continue,
            Some(_) => {}
            // What was said was of other places, or by another rule.
            None => said = None,
        }
        let mut answers = round(&shared, &scene.places).await;
        let showed_data = answers.iter().all(|answer| answer.data_micros.is_some());
        let mut is_done = showed_data && answers.len() + 1 >= scene.places.len() && scene.limit_km.is_none();
        let in_doubt = doubts.sift(&mut answers, scene.limit_km);
        if !answers.is_empty() && is_news(said.as_ref(), &answers, scene.limit_km, Instant::now()) {
            if say(&shared, answers.clone()).await? {
                said = Some((answers, Instant::now()));
            } else {
                is_done = false;
            }
        }
        let pause = match (in_doubt, is_done) {
            (true, _) => DOUBT_PAUSE,
            (false, true) => ROUND_PAUSE,
            (false, false) => RETRY_PAUSE,
        };
        measured = Some((scene, Instant::now() + pause));
    }
}

/// Where nodes are by the records of their sites. Nowhere, as long as nobody would believe what this one says.
fn places(shared: &Shared, view: &dyn StateView) -> Result<Places, Fault> {
    let mut places = Places::new();
    if shared.signer.standing(view)? != Registered::Own {
        return Ok(places);
    }
    for node in control::nodes(view)? {
        if node.state.is_admitted()
            && let Some(coordinates) = control::coordinates(view, &node.site)?
        {
            places.insert(node.id, coordinates);
        }
    }
    Ok(places)
}

/// Asks every other node, one after the other.
async fn round(shared: &Shared, places: &Places) -> Answers {
    let own = shared.config.node_id;
    let (mut answers, mut too_near) = (Answers::new(), 0);
    let Some(here) = places.get(&own) else {
        return answers;
    };
    for (peer, there) in places.iter().filter(|(node, _)| **node != own) {
        // One that does not answer is measured another time.
        let Some(micros) = ask(shared, *peer).await else {
            continue;
        };
        let (within_km, apart_km) = (reach_km(micros), here.apart_km(*there));
        if apart_km > within_km {
            too_near += 1;
            tracing::warn!(
                node = %peer, within_km, apart_km,
                "a node answers sooner than light goes between the two sites: it is not where it says, or a site is not where its \
                 record says"
            );
        }
        answers.push(Answered {
            peer: *peer,
            micros,
            data_micros: ask_for_data(shared, *peer).await,
        });
    }
    shared.set_too_near(too_near);
    answers
}

async fn ask(shared: &Shared, peer: NodeId) -> Option<u64> {
    let mut answers = Vec::with_capacity(PROBES);
    for _ in 0..PROBES {
        answers.push(shared.peers.round_trip(peer).await.ok()?);
    }
    bound(answers)
}

/// How soon a node showed rows that this one drew; none if it did not, as one that is behind may not.
async fn ask_for_data(shared: &Shared, peer: NodeId) -> Option<NonZeroU64> {
    let mut answers = Vec::with_capacity(PROBES);
    for _ in 0..PROBES {
        let mut draws = [[0; 16]; ROWS];
        for draw in &mut draws {
            SystemEntropy.fill(draw).ok()?;
        }
        let control = shared.group(GroupId::CONTROL)?;
        let rows = control.with_view(|view| control::drawn_rows(view, &draws));
        let rows = rows.ok()?.ok().filter(|rows| !rows.is_empty())?;
        answers.extend(shared.peers.possession(peer, rows).await);
    }
    NonZeroU64::new(bound(answers)?)
}

/// After how many microseconds some answers were there, rounded up, so that the same network has the same number tomorrow.
fn bound(mut answers: Vec<Duration>) -> Option<u64> {
    answers.sort_unstable();
    let micros = answers.get(AGREEING - 1)?.as_micros();
    let micros = u64::try_from(micros).ok()?.checked_add(1)?;
    // Its first three bits stay.
    let step = 1 << micros.ilog2().saturating_sub(2);
    micros.checked_next_multiple_of(step)
}

/// Whether the log should hear of it, after what it heard before: at once of a node that it did not hear of, or whose data it did
/// not hear of, and of one that came or went too far away. That a node no longer shows its data can wait otherwise: else it could fill
/// the log by doing so every other time.
fn is_news(
    said: Option<&(Answers, Instant)>,
    answers: &[Answered],
    limit_km: Option<u64>,
    now: Instant,
) -> bool {
    let is_near = |answer: &Answered| limit_km.map(|km| answer.shows_within(km));
    said.is_none_or(|(before, at)| {
        let says = |known: &Answered, answer: &Answered| {
            known.peer == answer.peer
                && (known.data_micros.is_some() || answer.data_micros.is_none())
                && is_near(known) == is_near(answer)
        };
        let is_new = |answer: &Answered| !before.iter().any(|known| says(known, answer));
        let pause = match before == answers {
            true => REPEAT_PAUSE,
            false => NEWS_PAUSE,
        };
        answers.iter().any(is_new) || now.saturating_duration_since(*at) >= pause
    })
}

/// Whether the log has it now.
async fn say(shared: &Shared, answers: Answers) -> Result<bool, NodeError> {
    let said = shared.signer.sign(RoundTrips {
        node: shared.config.node_id,
        answers,
        time: env::now(),
        signature: UNSIGNED,
    });
    let command = Command::Measured(said).encode();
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
    fn a_bound_is_never_less_than_what_several_answers_took() {
        for (answers, expected) in [
            (&[900, 310, 300, 305][..], Some(320)),
            // The clock stood still during two of them.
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
    fn the_log_hears_of_other_times_by_the_hour_and_of_the_same_by_the_day() {
        let answered = |peer, micros, data| Answered {
            peer: NodeId(peer),
            micros,
            data_micros: NonZeroU64::new(data),
        };
        let (one, other) = (vec![answered(2, 320, 0)], vec![answered(2, 384, 0)]);
        let more = vec![answered(2, 320, 0), answered(3, 320, 0)];
        let data = vec![answered(2, 320, 640)];
        let begun = Instant::now();
        assert!(is_news(None, &one, None, begun));
        assert!(!is_news(Some(&(data.clone(), begun)), &one, None, begun));
        // Unless it is too far away without that.
        assert!(is_news(Some(&(data.clone(), begun)), &one, Some(100), begun));
        assert!(!is_news(Some(&(data.clone(), begun)), &data, Some(100), begun));
        let said = (one.clone(), begun);
        for (answers, passed, expected) in [
            (&more, Duration::ZERO, true),
            (&data, Duration::ZERO, true),
            (&other, Duration::ZERO, false),
            (&other, NEWS_PAUSE, true),
            (&one, NEWS_PAUSE, false),
            (&one, REPEAT_PAUSE, true),
        ] {
            let found = is_news(Some(&said), answers, None, begun + passed);
            assert_eq!(found, expected, "{answers:?} after {passed:?}");
        }
    }

    #[test]
    fn a_node_is_said_to_be_far_after_three_rounds_in_a_row() {
        let answered = |data| Answered {
            peer: NodeId(2),
            micros: 320,
            data_micros: NonZeroU64::new(data),
        };
        let mut doubts = Doubts::default();
        // 30 ms are up to 4,500 km; whoever shows no data can be anywhere.
        for (data, is_said, in_doubt) in [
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
            assert_eq!(doubts.sift(&mut answers, Some(1_000)), in_doubt, "{data}");
            assert_eq!(!answers.is_empty(), is_said, "{data}");
        }
        let mut answers = vec![answered(0)];
        assert!(!doubts.sift(&mut answers, None) && answers.len() == 1);
    }
}
