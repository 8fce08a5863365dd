//! The live chat on Eunoe. Its purpose needs consent.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use super::deliveries::{Deliveries, SUBSCRIBERS, text};
use super::inboxes::{agent_of, is_answer};
use super::load::{Chat, Load, Pace, Step};
use crate::cases::{PAGE, PURPOSE};
use crate::cluster::{Cluster, NODES};
use crate::consent::{put_policy, start};
use crate::{Failure, erasures, fences, to_failure};
use eunoe_client::desk_types::ListInboxRequest;
use eunoe_client::types::{
    ContentState, LegalBasis, Message, MessageInput, Order, Participant, ParticipantKind,
};
use eunoe_client::{Client, MessageQuery, MessageStart, input};
use eunoe_harness::processes;
use futures::stream::{self, StreamExt as _};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;

use super::agents;
use super::subscribers::{Subscriber, Subscribers};

/// Conversations or tails that are prepared concurrently.
const CONCURRENCY: usize = 128;
/// Longest time for creating all conversations, and for opening all tails.
const PREPARATION_TIMEOUT: Duration = Duration::from_hours(1);
/// Preparation stops before the kernel has to kill a process.
const AVAILABLE_BYTES_MIN: u64 = 1 << 30;

/// The clients that overload a cluster. One alone has too few messages in flight to be refused.
const FLOODING_CLIENTS: usize = 16;
/// The people who are erased during an overload. None is cancelled, because that makes every subscription read again.
const OVERLOAD_ERASURES: u32 = 5;

/// The stored conversations, which outlast a restart of the cluster.
pub struct Population {
    ids: Arc<[String]>,
    people: Arc<People>,
    deliveries: Arc<Deliveries>,
}

struct People {
    next: AtomicUsize,
    /// Whether each conversation has an agent, who answers and watches.
    has_agents: bool,
}

struct EunoeChat {
    client: Client,
    /// The clients that append, each to its own conversations.
    senders: Vec<Client>,
    ids: Arc<[String]>,
    people: Arc<People>,
}

/// A cluster with the population and its subscribers.
pub struct LiveChat<'a> {
    cluster: &'a Cluster,
    load: Load<EunoeChat>,
    _subscribers: JoinSet<()>,
}

impl Population {
    /// Stores conversations with `history` messages each.
    pub async fn create(cluster: &Cluster, conversations: usize, history: u64) -> Result<Self, Failure> {
        Self::store(cluster, conversations, history, false).await
    }

    /// Like [`Self::create`], with agents who answer and watch their inboxes.
    pub async fn create_with_agents(
        cluster: &Cluster,
        conversations: usize,
        history: u64,
    ) -> Result<Self, Failure> {
        Self::store(cluster, conversations, history, true).await
    }

    async fn store(
        cluster: &Cluster,
        conversations: usize,
        history: u64,
        has_agents: bool,
    ) -> Result<Self, Failure> {
        put_policy(&connect(cluster, "dpo").await?, LegalBasis::Consent).await?;
        let client = connect(cluster, "platform").await?;
        let mut ids = Vec::with_capacity(conversations);
        let people = Arc::new(People {
            next: AtomicUsize::new(conversations),
            has_agents,
        });
        if has_agents {
            // This starts the index, so that it need not be built later.
            client.list_inbox(ListInboxRequest::default()).await?;
        }
        let fill = async |number| {
            let (_, id) = people.start(&client, Some(number)).await?;
            let messages = (1..=history)
                .map(|seq| people.message(&id, number, seq))
                .collect();
            for ack in client.append_many(messages).await {
                ack?;
            }
            Ok(id)
        };
        prepare_all("conversations", conversations, fill, |_, id| ids.push(id)).await?;
        Ok(Self {
            ids: ids.into(),
            people,
            deliveries: Arc::new(Deliveries::new(conversations, history)),
        })
    }

    /// Fails if the cluster cannot hold the subscribers.
    pub async fn subscribe<'a>(
        &self,
        cluster: &'a Cluster,
        kind: Subscribers,
    ) -> Result<LiveChat<'a>, Failure> {
        // A subscription stays on the node that led its group when it started.
        cluster.until_leaders_are_settled().await;
        let mut tasks = JoinSet::new();
        let (proofs, proven) = mpsc::unbounded_channel();
        for number in 0..SUBSCRIBERS {
            let subscriber = Subscriber {
                number,
                proofs: proofs.clone(),
                deliveries: Arc::clone(&self.deliveries),
            };
            match kind {
                Subscribers::Feeds => {
                    tasks.spawn(
                        subscriber.follow_all(connect(cluster, "platform").await?, Arc::clone(&self.ids)),
                    );
                }
                Subscribers::OwnConnections => {
                    for (conversation, id) in self.ids.iter().enumerate() {
                        let client = connect(cluster, "platform").await?;
                        tasks.spawn(subscriber.clone().follow_one(client, conversation, id.clone()));
                    }
                }
            }
        }
        drop(proofs);
        let proven = Mutex::new(proven);
        let prove = async |_: usize| -> Result<(), Failure> {
            let proof = proven.lock().await.recv().await;
            Ok(proof.ok_or("the subscribers ended")??)
        };
        prepare_all("subscribers", self.ids.len() * SUBSCRIBERS, prove, |_, ()| {}).await?;
        let mut inboxes = None;
        if self.people.has_agents {
            inboxes = Some(agents::watch(cluster, &self.ids, &self.deliveries, &mut tasks).await?);
        }
        let client = connect(cluster, "platform").await?.with_batched_appends();
        let chat = EunoeChat {
            senders: vec![client.clone()],
            client,
            ids: Arc::clone(&self.ids),
            people: Arc::clone(&self.people),
        };
        let load = Load {
            chat: Arc::new(chat),
            deliveries: Arc::clone(&self.deliveries),
            inboxes,
            pids: cluster.pids().to_vec(),
        };
        // The visitor and the agent take turns.
        for _author in 0..1 + usize::from(self.people.has_agents) {
            load.sweep().await?;
        }
        Ok(LiveChat {
            cluster,
            load,
            _subscribers: tasks,
        })
    }
}

impl LiveChat<'_> {
    /// Runs one rate, and calls the nodes for nothing else.
    pub async fn run_alone(&self, pace: impl Into<Pace>, length: Duration) -> Result<Step, Failure> {
        self.load.run(pace, length).await
    }

    /// Runs one rate.
    pub async fn run(&self, pace: impl Into<Pace>, length: Duration) -> Result<Step, Failure> {
        let mut step = self.run_alone(pace, length).await?;
        let metrics = self.cluster.metrics(["eunoe_block_cache_bytes"]).await;
        let [cached] = metrics.map_err(to_failure)?;
        step.block_cache_mb = cached as f64 / 1e6 / NODES as f64;
        Ok(step)
    }

    /// Offers a rate from many clients, which together keep at most a second of it in flight. Also returns the longest time
    /// that an erasure took meanwhile to be FENCED.
    pub async fn overload(&self, rate: f64, length: Duration) -> Result<(Step, Duration), Failure> {
        let chat = &self.load.chat;
        let mut senders = Vec::new();
        for _ in 0..FLOODING_CLIENTS {
            senders.push(connect(self.cluster, "platform").await?.with_batched_appends());
        }
        let load = Load {
            chat: Arc::new(EunoeChat {
                client: chat.client.clone(),
                senders,
                ids: Arc::clone(&chat.ids),
                people: Arc::clone(&chat.people),
            }),
            deliveries: Arc::clone(&self.load.deliveries),
            inboxes: self.load.inboxes.clone(),
            pids: self.load.pids.clone(),
        };
        let mut people = Vec::new();
        for _ in 0..OVERLOAD_ERASURES {
            people.push(chat.people.start(&chat.client, None).await?.0);
        }
        let dpo = connect(self.cluster, "dpo").await?;
        let erasures = async {
            let mut longest = Duration::ZERO;
            for person in people {
                tokio::time::sleep(length / (OVERLOAD_ERASURES + 1)).await;
                let started = Instant::now();
                let request = fences::held_erasure(&visitor(person).subject);
                dpo.erasures().request(request).await?;
                longest = longest.max(started.elapsed());
            }
            Ok(longest)
        };
        tokio::try_join!(load.run(Pace::Limited(rate, rate as usize), length), erasures)
    }

    /// Runs a rate before and after an epoch, which empties the caches of keys. The erased person has no
    /// subscribers.
    pub async fn around_epoch(&self, rate: f64, length: Duration) -> Result<[Step; 2], Failure> {
        let before = self.run(rate, length).await?;
        let chat = &self.load.chat;
        let (person, _) = chat.people.start(&chat.client, None).await?;
        let erased = erasures::erase(&chat.client, &[visitor(person).subject]).await;
        erased.map_err(to_failure)?;
        Ok([before, self.run(rate, length).await?])
    }
}

/// The newest messages of a conversation, newest first.
pub async fn newest(client: &Client, id: &str, count: usize) -> Result<Vec<Message>, Failure> {
    let query = MessageQuery {
        conversation: input::by_id(id),
        purpose: PURPOSE.into(),
        order: Order::Backward,
        start: MessageStart::End,
        page_size: i32::try_from(count)?,
    };
    let page = client.list_messages(query).next_page().await?;
    Ok(page.map(|page| page.messages).unwrap_or_default())
}

async fn connect(cluster: &Cluster, role: &str) -> Result<Client, Failure> {
    let context = cluster.context_of(role, "bench");
    Ok(Client::connect(context).await?)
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

fn agent(conversation: usize) -> Participant {
    input::participant(ParticipantKind::Agent, agents::name(agent_of(conversation)))
}

impl People {
    fn message(&self, id: &str, conversation: usize, seq: u64) -> MessageInput {
        let author = match self.has_agents && is_answer(seq) {
            true => agent(conversation),
            false => visitor(conversation),
        };
        input::text_message(id, author, PURPOSE, text(conversation, seq))
    }

    /// Starts the conversation of the person with this number, or else of a new one.
    async fn start(&self, client: &Client, number: Option<usize>) -> Result<(usize, String), Failure> {
        let number = number.unwrap_or_else(|| self.next.fetch_add(1, Ordering::Relaxed));
        let mut request = input::support(format!("chat-{number}"), visitor(number), PURPOSE);
        request
            .participants
            .extend(self.has_agents.then(|| agent(number)));
        Ok((number, start(client, request).await?))
    }
}

impl Chat for EunoeChat {
    async fn send(&self, conversation: usize, seq: u64) -> Result<u64, Failure> {
        Ok(self.senders[conversation % self.senders.len()]
            .append(self.people.message(&self.ids[conversation], conversation, seq))
            .await?
            .seq)
    }

    async fn page(&self, conversation: usize) -> Result<usize, Failure> {
        let messages = newest(&self.client, &self.ids[conversation], usize::try_from(PAGE)?).await?;
        Ok(messages
            .iter()
            .filter(|message| message.state() == ContentState::Ok)
            .count())
    }

    async fn create(&self) -> Result<(), Failure> {
        self.people.start(&self.client, None).await?;
        Ok(())
    }
}
