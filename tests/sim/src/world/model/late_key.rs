//! A node that has applied a visitor's first message, but not yet the creation of their key.

use std::time::Duration;

use eunoe_core::data::ParticipantKind::{Agent, Visitor};
use futures::FutureExt as _;

use super::ops::{Chat, Purpose};
use super::sequence::Sequence;
use crate::world::World;
use crate::world::faults::scenarios::STEP_MAX;
use crate::world::net::Link;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};

/// The node that leads the control group, the one that leads the data groups, and the third.
const CONTROL: usize = 0;
const DATA: usize = 1;
const THIRD: usize = 2;

/// A visitor's message in a conversation that an agent opens.
const QUESTION: Chat = Chat {
    who: 0,
    purpose: Purpose::Support,
    about: None,
    opener: Some(1),
    lists_all: true,
    renames: false,
};
/// That agent's message, for a purpose that needs the visitor's consent.
const OFFER: Chat = Chat {
    who: 1,
    purpose: Purpose::Offers,
    ..QUESTION
};

/// Appends an offer on that node, and returns the reason if it is refused.
///
/// # Errors
///
/// The step that did not happen.
pub fn offer(seed: u64) -> Result<Option<&'static str>, String> {
    let options = Options {
        wide: false,
        ..Options::default()
    };
    on_own_thread(seed, move || {
        let mut world = World::new(seed, options);
        world.bootstrap();
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        world.split_leaders(CONTROL, DATA)?;
        let net = world.net.clone();
        let from = world.nodes[CONTROL].host();
        let to = world.nodes[DATA].host();
        let script = script(world.sequence(0), move |link| net.set_link(from, to, link));
        let script = world.clients.spawn(script);
        world.run_until_finished(STEP_MAX, &script);
        let ended = script.now_or_never().ok_or("the calls did not end")?;
        ended.map_err(|error| error.to_string())?
    })
}

async fn script(nodes: Sequence, set_link: impl Fn(Link)) -> Result<Option<&'static str>, String> {
    let opening = nodes.call_on(DATA, async |calls| {
        calls.put_policy("A purpose").await?;
        let id = calls.create(QUESTION, "chat").await?;
        calls.append(id, OFFER, Agent, "before").await.map(|()| id)
    });
    let id = opening.await?;
    set_link(Link::Clogged);
    nodes
        .call_on(THIRD, async move |calls| {
            calls.append(id, QUESTION, Visitor, "question").await
        })
        .await?;
    let offering = nodes.call_on(DATA, async move |calls| {
        let refusal = calls.append(id, OFFER, Agent, "after").await.err();
        Ok(refusal.map(|error| error.reason))
    });
    let reopening = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        set_link(Link::Open);
    };
    tokio::join!(offering, reopening).0
}
