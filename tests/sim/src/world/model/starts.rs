//! What the start of a new person's conversation must keep, although it passes no barrier and may leave the order of its
//! commands to another node.

use std::time::Duration;

use eunoe_proto::rights;
use futures::FutureExt as _;
use tokio::time::{sleep, timeout};

use super::calls::{PLATFORM, reference, request};
use super::ops::Who;
use super::sequence::Sequence;
use crate::world::World;
use crate::world::faults::scenarios::STEP_MAX;
use crate::world::net::{Link, Path};
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};

const LEADER: usize = 0;
const FOLLOWER: usize = 1;
/// The delay of each link while starts are interrupted, in µs.
const DELAY: u64 = 4_000;
/// Longer than a start takes with that delay.
const INTERRUPTION_MS_MAX: u64 = 80;

/// Changes the notice while a follower hears nothing of the leader. Returns the versions that a start on the leader
/// records, and then one on that follower.
///
/// # Errors
///
/// The step that did not happen.
pub fn notices_after_a_change(seed: u64, options: Options) -> Result<[u32; 2], String> {
    run(seed, options, |world| {
        let net = world.net.clone();
        let from = world.nodes[LEADER].host();
        let to = world.nodes[FOLLOWER].host();
        change_notice(world.sequence(0), move |link| net.set_link(from, to, link))
    })
}

async fn change_notice(nodes: Sequence, set_link: impl Fn(Link)) -> Result<[u32; 2], String> {
    let start = async |node, who: Who| {
        let started = nodes.call_on(node, async move |calls| {
            calls.start(who, &reference(who), PLATFORM).await
        });
        Ok::<_, String>(started.await?.shown.map_or(0, |shown| shown.version))
    };
    nodes
        .call_on(LEADER, async |calls| calls.put_policy("A purpose").await)
        .await?;
    start(FOLLOWER, 0).await?;
    set_link(Link::Clogged);
    // Its response waits for the follower.
    let changing = nodes.call_on(LEADER, async |calls| {
        calls.put_policy_with_notice("A purpose", "Another notice").await
    });
    let starting = async {
        sleep(Duration::from_millis(50)).await;
        let on_leader = start(LEADER, 1).await?;
        let reopening = async {
            sleep(Duration::from_millis(50)).await;
            set_link(Link::Open);
        };
        Ok([on_leader, tokio::join!(start(FOLLOWER, 2), reopening).0?])
    };
    let (changed, versions) = tokio::join!(changing, starting);
    changed.and(versions)
}

/// What the interrupted starts have left.
#[derive(Debug, Default)]
pub struct Interrupted {
    /// The people who have no consent.
    pub undecided: usize,
    /// Those whose consent has its evidence.
    pub proven: usize,
    /// Those whose consent has none.
    pub unproven: usize,
}

/// Abandons starts on the leader and on a follower, each a little later than the one before.
///
/// # Errors
///
/// The step that did not happen.
pub fn interrupt(seed: u64, options: Options) -> Result<Interrupted, String> {
    run(seed, options, |world| {
        for from in &world.nodes {
            for to in &world.nodes {
                let path = Path {
                    delay: DELAY,
                    loss_percent: 0,
                };
                world.net.set_path(from.host(), to.host(), path);
            }
        }
        abandon_starts(world.sequence(0))
    })
}

async fn abandon_starts(nodes: Sequence) -> Result<Interrupted, String> {
    nodes
        .call_on(LEADER, async |calls| calls.put_policy("A purpose").await)
        .await?;
    let mut found = Interrupted::default();
    let times = (2..INTERRUPTION_MS_MAX).step_by(3);
    let cases = Vec::from_iter(times.flat_map(|ms| [(LEADER, ms), (FOLLOWER, ms)]));
    for (who, (node, ms)) in (0..).zip(cases) {
        let listed = nodes.call_on(node, async move |calls| {
            let name = reference(who);
            let start = Box::pin(calls.start(who, &name, PLATFORM));
            let _finished_or_not = timeout(Duration::from_millis(ms), start).await;
            sleep(Duration::from_millis(INTERRUPTION_MS_MAX)).await;
            let request = request!(rights::ListConsentsRequest { subject: name });
            Ok(calls
                .services
                .rights
                .list_consents(&calls.tenant, request)
                .await
                .ok())
        });
        let consents = listed.await?.unwrap_or_default();
        match (consents.decisions.is_empty(), consents.history.is_empty()) {
            (true, _) => found.undecided += 1,
            (false, false) => found.proven += 1,
            (false, true) => found.unproven += 1,
        }
    }
    Ok(found)
}

fn run<T: Send + 'static, F>(
    seed: u64,
    options: Options,
    script: impl FnOnce(&World) -> F + Send + 'static,
) -> Result<T, String>
where
    F: Future<Output = Result<T, String>> + Send + 'static,
{
    on_own_thread(seed, move || {
        let mut world = World::new(seed, options);
        world.bootstrap();
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        let script = world.clients.spawn(script(&world));
        world.run_until_finished(STEP_MAX, &script);
        let ended = script.now_or_never().ok_or("the calls did not end")?;
        ended.map_err(|error| error.to_string())?
    })
}
