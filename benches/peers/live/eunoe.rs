//! The live chat on Eunoe: unary appends, and one feed for each subscriber. The purpose needs consent.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use eunoe_benches::cases::PURPOSE;
use eunoe_benches::cluster::Cluster;
use eunoe_benches::consent::{consent, put_policy};
use eunoe_benches::live_chat::deliveries::{Deliveries, SUBSCRIBERS, text};
use eunoe_benches::live_chat::load::{Chat, Load, Step};
use eunoe_benches::{erasures, to_failure};
use eunoe_client::types::{ContentState, LegalBasis, MessageInput, Participant, ParticipantKind, part};
use eunoe_client::{Client, ClientError, Feed, SubscriptionId, TailEvent, TailStart, input};
use eunoe_harness::processes;
use futures::stream::{self, StreamExt as _};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;

use crate::eunoe::newest;
use crate::plan::Plan;
use crate::system::{Failure, NODES, PAGE};

/// The settings for a busy chat: shared rounds, and limits that allow the whole population.
pub(crate) const SETTINGS: &str = "\
tenant_messages_per_second = 10000000
round_interval_ms = 12
cached_conversations = 131072
tails = 1048576
tails_per_tenant = 1048576
";
/// Conversations or tails that are prepared concurrently.
const CONCURRENCY: usize = 128;
/// Longest time for creating all conversations, and for opening all tails.
const PREPARATION_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Preparation stops before the kernel has to kill a process.
const AVAILABLE_BYTES_MIN: u64 = 1 << 30;

struct EunoeChat {
    client: Client,
    ids: Vec<String>,
    next_person: AtomicUsize,
}

/// A cluster with the population and its subscribers.
pub(crate) struct LiveChat<'a> {
    cluster: &'a Cluster,
    load: Load<EunoeChat>,
    _subscribers: JoinSet<()>,
}

impl<'a> LiveChat<'a> {
    /// Fails if the cluster cannot hold the population.
    pub(crate) async fn start(cluster: &'a Cluster, plan: &Plan) -> Result<Self, Failure> {
        put_policy(&connect(cluster, "dpo").await?, LegalBasis::Consent).await?;
        let mut subscribers = JoinSet::new();
        let load = prepare(cluster, plan, &mut subscribers).await?;
        eprintln!("live chat on Eunoe, processes {:?}", load.pids);
        Ok(Self {
            cluster,
            load,
            _subscribers: subscribers,
        })
    }

    pub(crate) async fn run(&self, rate: f64) -> Result<Step, Failure> {
        let mut step = self.load.run(rate).await?;
        let metrics = self.cluster.metrics(["eunoe_block_cache_bytes"]).await;
        let [cached] = metrics.map_err(to_failure)?;
        step.block_cache_mb = cached as f64 / 1e6 / NODES as f64;
        Ok(step)
    }

    /// Runs a rate before and after an epoch, which empties the caches of keys. The erased person has no
    /// subscribers.
    pub(crate) async fn around_epoch(&self, rate: f64) -> Result<[Step; 2], Failure> {
        let (before, chat) = (self.run(rate).await?, &self.load.chat);
        let person = chat.next_person.fetch_add(1, Ordering::Relaxed);
        create(&chat.client, person).await?;
        let erased = erasures::erase(&chat.client, &[visitor(person).subject]).await;
        erased.map_err(to_failure)?;
        Ok([before, self.run(rate).await?])
    }
}

async fn connect(cluster: &Cluster, role: &str) -> Result<Client, Failure> {
    let context = cluster.context_of(role, "bench");
    Ok(Client::connect(context).await?)
}

async fn prepare(
    cluster: &Cluster,
    plan: &Plan,
    subscribers: &mut JoinSet<()>,
) -> Result<Load<EunoeChat>, Failure> {
    let (client, history) = (connect(cluster, "platform").await?, plan.history());
    let mut ids = Vec::with_capacity(plan.conversations);
    let fill = async |number| {
        let id = create(&client, number).await?;
        let messages = (1..=history).map(|seq| message(&id, number, seq)).collect();
        for ack in client.append_many(messages).await {
            ack?;
        }
        Ok(id)
    };
    prepare_all("conversations", plan.conversations, fill, |_, id| ids.push(id)).await?;

    let deliveries = Arc::new(Deliveries::new(plan.conversations, history));
    let (proofs, proven) = mpsc::unbounded_channel();
    for number in 0..SUBSCRIBERS {
        let mut feed = connect(cluster, "platform").await?.feed();
        let mut conversations = HashMap::with_capacity(ids.len());
        for (conversation, id) in ids.iter().enumerate() {
            let id = feed.subscribe(input::by_id(id), PURPOSE, TailStart::AfterSeq(history - 1));
            conversations.insert(id, (conversation, false));
        }
        let gateway = Gateway {
            number,
            feed,
            conversations,
        };
        subscribers.spawn(gateway.follow(proofs.clone(), Arc::clone(&deliveries)));
    }
    drop(proofs);
    let proven = Mutex::new(proven);
    let prove = async |_: usize| -> Result<(), Failure> {
        let proof = proven.lock().await.recv().await;
        Ok(proof.ok_or("the feeds ended")??)
    };
    prepare_all("subscribers", ids.len() * SUBSCRIBERS, prove, |_, ()| {}).await?;
    let next_person = AtomicUsize::new(ids.len());
    Ok(Load {
        chat: Arc::new(EunoeChat {
            client: client.with_batched_appends(),
            ids,
            next_person,
        }),
        deliveries,
        pids: cluster.pids().to_vec(),
        length: plan.length,
    })
}

/// Makes `count` things and passes them to `keep` in order. The error states how many there were.
async fn prepare_all<T>(
    what: &str,
    count: usize,
    make: impl AsyncFn(usize) -> Result<T, Failure>,
    mut keep: impl FnMut(usize, T),
) -> Result<(), Failure> {
    let started = Instant::now();
    let mut made = stream::iter(0..count)
        .map(|number| make(number))
        .buffered(CONCURRENCY)
        .enumerate();
    while let Some((number, thing)) = made.next().await {
        let stopped = |cause: &str| format!("held only {number} of {count} {what}: {cause}");
        keep(number, thing.map_err(|error| stopped(&error.to_string()))?);
        if started.elapsed() > PREPARATION_TIMEOUT {
            return Err(stopped("the time ran out").into());
        }
        if number % 1_000 == 0 && processes::available_bytes().map_err(to_failure)? < AVAILABLE_BYTES_MIN {
            return Err(stopped("the machine's memory ran out").into());
        }
        if (number + 1) % 10_000 == 0 {
            eprintln!(
                "{} of {count} {what} after {} s",
                number + 1,
                started.elapsed().as_secs()
            );
        }
    }
    Ok(())
}

fn visitor(number: usize) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("live/{number}"))
}

fn message(id: &str, conversation: usize, seq: u64) -> MessageInput {
    input::text_message(id, visitor(conversation), PURPOSE, text(conversation, seq))
}

async fn create(client: &Client, number: usize) -> Result<String, Failure> {
    let visitor = visitor(number);
    consent(client, &visitor.subject, PURPOSE).await?;
    let request = input::support(format!("chat-{number}"), visitor, PURPOSE);
    Ok(client.create_conversation(request).await?.conversation.id)
}

/// One subscriber of every conversation.
struct Gateway {
    number: usize,
    feed: Feed,
    /// The conversation of each subscription, and whether its first message has arrived.
    conversations: HashMap<SubscriptionId, (usize, bool)>,
}

impl Gateway {
    /// Only a message proves that a node holds a subscription, so each first message is reported to `proofs`.
    async fn follow(
        mut self,
        proofs: mpsc::UnboundedSender<Result<(), String>>,
        deliveries: Arc<Deliveries>,
    ) {
        let cause = loop {
            let Some((id, event)) = self.feed.next().await else {
                break "the feed ended".to_owned();
            };
            let (seq, text) = match content(event) {
                Ok(content) => content,
                Err(error) => break error.to_string(),
            };
            match self.conversations.get_mut(&id) {
                Some((conversation, true)) => deliveries.deliver(*conversation, self.number, seq, &text),
                Some((_, is_proven)) => {
                    *is_proven = true;
                    // Sending fails only once the preparation is over.
                    let _ = proofs.send(Ok(()));
                }
                None => break "an event has no subscription".to_owned(),
            }
        };
        deliveries.lose(format!("a subscriber was lost: {cause}"));
        let _ = proofs.send(Err(cause));
    }
}

/// The sequence number and the text of a message.
fn content(event: Result<TailEvent, ClientError>) -> Result<(u64, String), Failure> {
    let TailEvent::Message(mut message) = event? else {
        return Err("an event is not a message".into());
    };
    let Some(part::Content::Text(text)) = message.parts.pop().and_then(|part| part.content) else {
        return Err("a message has no text".into());
    };
    Ok((message.seq, text))
}

impl Chat for EunoeChat {
    async fn send(&self, conversation: usize, seq: u64) -> Result<u64, Failure> {
        Ok(self
            .client
            .append(message(&self.ids[conversation], conversation, seq))
            .await?
            .seq)
    }

    async fn page(&self, conversation: usize) -> Result<usize, Failure> {
        let messages = newest(&self.client, &self.ids[conversation], PAGE).await?;
        Ok(messages
            .iter()
            .filter(|message| message.state() == ContentState::Ok)
            .count())
    }

    async fn create(&self) -> Result<(), Failure> {
        create(&self.client, self.next_person.fetch_add(1, Ordering::Relaxed)).await?;
        Ok(())
    }
}
