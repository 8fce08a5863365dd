//! Measures what the access ledger costs, and how long a breach report takes over a million entries. Two
//! tenants of one cluster take turns, and only one has a policy and therefore a ledger.

use std::error::Error;
use std::time::{Duration, Instant};

use eunoe_benches::cases::{self, Case, PAGE, PURPOSE};
use eunoe_benches::cluster::{Cluster, reusable_setup};
use eunoe_benches::record::Record;
use eunoe_benches::{median, setting};
use eunoe_client::accountability_types::{BreachScope, ListUnusualReadersRequest, OpenBreachRequest};
use eunoe_client::types::{
    Controller, LegalBasis, ParticipantKind, ProcessingPolicy, Purpose, PutProcessingPolicyRequest, Timestamp,
};
use eunoe_client::{Client, ClientError, MessageQuery, input};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::json;

use crate::policy::print;

const IN_FLIGHT: usize = 16;
const ROUNDS: usize = 9;
/// Conversations that a round of distinct reads reads once each.
const DISTINCT: usize = 4_000;
/// Each purpose gives a conversation another entry.
const PURPOSES: usize = 16;
const AGENT: &str = "agent/1";

type Outcome<T> = Result<T, Box<dyn Error>>;

fn purpose(number: usize) -> String {
    match number % PURPOSES {
        0 => PURPOSE.to_owned(),
        number => format!("purpose-{number}"),
    }
}

/// Returns a tenant's clients with the roles platform and dpo.
async fn tenant(cluster: &Cluster, name: &str, has_policy: bool) -> Outcome<(Client, Client)> {
    let dpo = Client::connect(cluster.context_of("dpo", name)).await?;
    let declared = |number| Purpose {
        name: purpose(number),
        description: "A purpose of the benchmark".into(),
        basis: LegalBasis::Contract.into(),
        categories: vec!["messages".into()],
        ..Default::default()
    };
    let policy = ProcessingPolicy {
        controller: Some(Controller {
            name: "Example GmbH".into(),
            contact: "privacy@example.com".into(),
            ..Default::default()
        }),
        purposes: (0..PURPOSES).map(declared).collect(),
        ..Default::default()
    };
    if has_policy {
        let request = PutProcessingPolicyRequest {
            policy: Some(policy),
            ..Default::default()
        };
        dpo.put_processing_policy(request).await?;
    }
    Ok((Client::connect(cluster.context_of("platform", name)).await?, dpo))
}

/// Creates conversations of different visitors with one agent, each with this many messages.
async fn create(client: &Client, count: usize, messages: u64) -> Result<Vec<String>, ClientError> {
    let one = async |number: usize| {
        let visitor = input::participant(ParticipantKind::Visitor, format!("visitor/{number}"));
        let mut request = input::support(number.to_string(), visitor.clone(), PURPOSE);
        request
            .participants
            .push(input::participant(ParticipantKind::Agent, AGENT));
        request.purposes = (0..PURPOSES).map(purpose).collect();
        let id = client.create_conversation(request).await?.conversation.id;
        if messages > 0 {
            cases::write(client, &id, visitor, &cases::text(0), messages).await?;
        }
        Ok(id)
    };
    stream::iter(0..count)
        .map(one)
        .buffered(if messages > 0 { IN_FLIGHT } else { 256 })
        .try_collect()
        .await
}

/// Reads one page of each conversation, and returns their number.
async fn read_each(client: &Client, ids: &[String], purpose: &str) -> Result<u64, ClientError> {
    let read = async |id: &String| {
        let mut query = MessageQuery::all(input::by_id(id), purpose);
        query.page_size = PAGE;
        client.list_messages(query).next_page().await.map(drop)
    };
    stream::iter(ids)
        .map(read)
        .buffer_unordered(IN_FLIGHT)
        .try_collect::<()>()
        .await?;
    Ok(ids.len() as u64)
}

/// Runs all parts.
pub(crate) async fn run(record: &mut Record, length: Duration) -> Outcome<()> {
    let cluster = Cluster::start(reusable_setup()).await;
    let tenants = [
        tenant(&cluster, "plain", false).await?,
        tenant(&cluster, "recorded", true).await?,
    ];
    let mut ids = Vec::new();
    for (client, _) in &tenants {
        ids.push(create(client, DISTINCT, PAGE.unsigned_abs().into()).await?);
    }
    print(
        "\n| reads | pages/s without a ledger | with | ratio | lowest and highest round |\n|---|--:|--:|--:|--:|",
    );
    for (label, is_repeated) in [("repeated", true), ("each of another conversation", false)] {
        let mut rates = [Vec::new(), Vec::new()];
        for round in 0..setting("EUNOE_BENCH_ROUNDS", ROUNDS).clamp(1, PURPOSES - 1) {
            for turn in [round % 2, (round + 1) % 2] {
                let (client, dpo) = &tenants[turn];
                let started = Instant::now();
                let pages = match is_repeated {
                    true => {
                        Case::Page(IN_FLIGHT)
                            .run(client, &ids[turn][..cases::CONVERSATIONS], length)
                            .await?
                            .done
                    }
                    false => read_each(client, &ids[turn], &purpose(round + 1)).await?,
                };
                if turn == 1 {
                    // This makes every node store its reads, so that the round pays for them.
                    dpo.list_unusual_readers(ListUnusualReadersRequest::default())
                        .await?;
                }
                rates[turn].push(pages as f64 / started.elapsed().as_secs_f64());
            }
        }
        let mut ratios: Vec<f64> = rates[1]
            .iter()
            .zip(&rates[0])
            .map(|(with, without)| with / without)
            .collect();
        ratios.sort_by(f64::total_cmp);
        let lowest = ratios[0];
        let highest = ratios[ratios.len() - 1];
        let [without, with] = rates.map(median);
        let ratio = median(ratios);
        print(&format!(
            "| {label} | {without:.0} | {with:.0} | {ratio:.3} | {lowest:.3} to {highest:.3} |"
        ));
        record.add(
            &format!("ledger, {label}"),
            json!({"without": without, "with": with, "ratio": ratio}),
        )?;
    }
    breach(&cluster, record).await
}

/// Fills a ledger by listing every conversation for every purpose, and scopes a breach that covers it all.
async fn breach(cluster: &Cluster, record: &mut Record) -> Outcome<()> {
    let people = setting("EUNOE_BENCH_ENTRIES", 1_000_000).div_ceil(PURPOSES);
    let (client, dpo) = tenant(cluster, "breached", true).await?;
    create(&client, people, 0).await?;
    for number in 0..PURPOSES {
        let mut pages = client.list_conversations(AGENT, &purpose(number), 1_000);
        while pages.next_page().await?.is_some() {}
    }
    let request = OpenBreachRequest {
        scope: BreachScope::Role.into(),
        target: "platform".into(),
        since_time: Some(Timestamp::default()),
        ..Default::default()
    };
    let id = dpo.open_breach(request).await?.breach.unwrap_or_default().id;
    let started = Instant::now();
    let mut rows = 0;
    let report = dpo.breach_report(&id, |scanned| rows = scanned).await?;
    let seconds = started.elapsed().as_secs_f64();
    if report.subjects != people as u64 || rows < (people * PURPOSES) as u64 {
        return Err(format!(
            "the report has {} of {people} people, from {rows} rows",
            report.subjects
        )
        .into());
    }
    print(&format!(
        "\nA breach report over {rows} entries, with {people} people affected, took {seconds:.1} s."
    ));
    Ok(record.add(
        "breach",
        json!({"entries": rows, "people": people, "seconds": seconds}),
    )?)
}
