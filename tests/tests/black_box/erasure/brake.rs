//! A platform's credential erases a whole tenant, and the brake saves all beyond the budget.

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::input;
use eunoe_tests::wait::until_true;
use futures::stream::{self, StreamExt as _};

use super::{erase, start, subject, visitor, wait_for};
use crate::common::rights::{hold, start_of};
use crate::common::tenant::{Tenant, until_upgraded};

const PEOPLE: usize = 5_000;
const BUDGET: usize = 100;
const HELD: usize = 10;
const CONCURRENT_CALLS: usize = 32;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn of_five_thousand_urgent_erasures_only_the_budget_is_destroyed() {
    let cluster = start(&["--epoch-period", "1"]).await;
    until_upgraded(&cluster).await;
    let shop = Tenant::with_policy(&cluster, "shop").await;
    shop.run(&format!("cluster set-erasure-brake --per-hour {BUDGET}"))
        .await;
    let platform = cluster.client(shop.name).await;
    let names = Vec::from_iter((0..PEOPLE).map(|number| format!("p{number}")));
    let started = stream::iter(&names).map(|name| platform.start_conversation(start_of(name)));
    let started = started.buffered(CONCURRENT_CALLS);
    let chats: Vec<String> = started
        .map(|it| it.unwrap().conversation.unwrap().id)
        .collect()
        .await;
    let (free, held) = names.split_at(PEOPLE - HELD);
    for name in held {
        shop.run(&hold(&format!("visitor/{name}"))).await;
    }

    let erasures = stream::iter(free).map(|name| erase(&platform, subject(name, true)));
    let erasures: Vec<_> = erasures.buffered(CONCURRENT_CALLS).collect().await;
    for name in held {
        let deferred = platform.erasures().request(subject(name, true)).await;
        assert_eq!(deferred.err().unwrap().reason, "LEGAL_HOLD");
    }
    let within = Vec::from_iter(erasures.iter().filter(|erasure| !erasure.braked));
    assert_eq!(within.len(), BUDGET);
    for erasure in within {
        wait_for(&platform, &erasure.id, ErasureState::Destroyed).await;
    }
    let alerting = format!("eunoe_erasures_braked {}\n", free.len() - BUDGET);
    until_true("the alert's metric counts them", async || {
        cluster.metrics(1).await.contains(&alerting)
    })
    .await;

    let outcome = shop.run("erasure cancel-braked --requester-role platform").await;
    assert_eq!(outcome["cancelled"], PEOPLE - BUDGET);
    assert_eq!(shop.lines("hold list").await.len(), HELD);
    assert!(shop.lines("hold deferred").await.is_empty());
    let is_saved = |person: &usize| erasures.get(*person).is_none_or(|erasure| erasure.braked);
    // A message of this purpose needs the conversation, and the person's consent.
    let append = async |person: usize| {
        let message = input::text_message(&chats[person], visitor(&names[person]), "marketing", "back");
        until_true("the person is back", async || {
            platform.append(message.clone()).await.is_ok()
        })
        .await;
    };
    let saved = stream::iter((0..PEOPLE).filter(is_saved));
    saved.for_each_concurrent(CONCURRENT_CALLS, append).await;
}
