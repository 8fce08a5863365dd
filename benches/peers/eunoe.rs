//! Eunoe itself, through unary or streaming calls. Unlike the other systems, it encrypts per person,
//! deduplicates and indexes.

use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_benches::cases::{Case, PURPOSE, conversations};
use eunoe_benches::cluster::{Cluster, reusable_setup};
use eunoe_benches::live_chat::eunoe::newest;
use eunoe_benches::measure::Load;
use eunoe_benches::to_failure;
use eunoe_client::{Client, MessageQuery, input};
use eunoe_harness::cluster::Setup;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use prost::Message as _;
use serde_json::{Value, json};

use crate::system::{Failure, PAGE, System, Workload};

/// Number of streams that share the in-flight messages. Each has its own conversation, because the load on
/// the other systems also uses many conversations.
const STREAMS: usize = 8;
/// Maximum number of messages in a page.
const FULL_PAGE: i32 = 1_000;
/// Number of conversations that are read concurrently.
const READERS: usize = 8;

pub(crate) struct Eunoe {
    cluster: Cluster,
    client: Client,
    conversations: Vec<String>,
    acknowledged: AtomicU64,
}

/// Eunoe's names in the report, for [`Calls::Streamed`], [`Calls::Unary`] and [`Calls::Batched`].
pub(crate) const OURS: [&str; 3] = [
    "Eunoe, streams",
    "Eunoe, calls",
    "Eunoe, unary batched by the SDK",
];

/// The kind of call that the load uses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Calls {
    /// AppendMessage and ListMessages, one call per message or page.
    Unary,
    /// Single appends, which the SDK joins into AppendMessages calls.
    Batched,
    /// StreamAppend.
    Streamed,
}

/// Eunoe, accessed through one kind of call.
pub(crate) struct EunoeVariant<'a>(&'a Eunoe, Calls);

impl Eunoe {
    pub(crate) async fn start(data_groups: usize) -> Result<Self, Failure> {
        let setup = Setup {
            data_groups: Some(data_groups),
            ..reusable_setup()
        };
        let cluster = Cluster::start(setup).await;
        let client = Client::connect(cluster.context()).await?;
        let conversations = conversations(&client).await.map_err(to_failure)?;
        Ok(Self {
            cluster,
            client,
            conversations,
            acknowledged: AtomicU64::new(0),
        })
    }

    pub(crate) fn dir(&self) -> &Path {
        self.cluster.dir()
    }

    pub(crate) fn variant(&self, calls: Calls) -> EunoeVariant<'_> {
        EunoeVariant(self, calls)
    }

    /// Kills all nodes simultaneously, restarts them, and compares their contents before and after. This
    /// checks that the speed does not come at the cost of durability.
    #[expect(clippy::print_stdout, reason = "the output is part of the report")]
    pub(crate) async fn survives_kill(&mut self) -> Result<KillOutcome, Failure> {
        let before = contents(&self.client, &self.conversations).await?;
        self.cluster.kill_and_start().await;
        let client = Client::connect(self.cluster.context()).await?;
        let after = contents(&client, &self.conversations).await?;
        let killed = KillOutcome {
            acknowledged: self.acknowledged.load(Ordering::Relaxed),
            stored: after.iter().map(|conversation| conversation.messages).sum(),
            is_unchanged: before == after,
        };
        println!(
            "\nEunoe after `kill -9` of all nodes: {} messages, of which {} had been acknowledged; {}.",
            killed.stored,
            killed.acknowledged,
            if killed.is_unchanged {
                "every byte is unchanged"
            } else {
                "the contents have changed"
            }
        );
        Ok(killed)
    }
}

/// The outcome of killing and restarting all nodes.
pub(crate) struct KillOutcome {
    acknowledged: u64,
    stored: u64,
    is_unchanged: bool,
}

impl KillOutcome {
    pub(crate) fn figures(&self) -> Value {
        json!({
            "acknowledged": self.acknowledged,
            "stored": self.stored,
            "same_contents": self.is_unchanged,
        })
    }

    /// Returns an error if anything was lost.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        if self.is_unchanged && self.stored >= self.acknowledged {
            return Ok(());
        }
        Err("acknowledged messages were lost or changed".into())
    }
}

/// Summary of a conversation's contents.
#[derive(PartialEq, Eq)]
struct Contents {
    messages: u64,
    digest: u64,
}

async fn contents(client: &Client, ids: &[String]) -> Result<Vec<Contents>, Failure> {
    let read = stream::iter(ids).map(async |id| {
        let all = MessageQuery::all(input::by_id(id), PURPOSE);
        let mut pages = client.list_messages(MessageQuery {
            page_size: FULL_PAGE,
            ..all
        });
        let mut messages = 0;
        let mut digest = DefaultHasher::new();
        while let Some(page) = pages.next_page().await? {
            for message in page.messages {
                messages += 1;
                digest.write(&message.encode_to_vec());
            }
        }
        let digest = digest.finish();
        Ok::<_, Failure>(Contents { messages, digest })
    });
    read.buffered(READERS).try_collect().await
}

impl System for EunoeVariant<'_> {
    fn name(&self) -> &'static str {
        match self.1 {
            Calls::Unary => OURS[1],
            Calls::Batched => OURS[2],
            Calls::Streamed => OURS[0],
        }
    }

    async fn run(&self, work: Workload, length: Duration) -> Result<Option<Load>, Failure> {
        let case = match (work, self.1) {
            (Workload::Append(in_flight), Calls::Unary | Calls::Batched) => Case::Unary(in_flight),
            (Workload::Append(in_flight), Calls::Streamed) => {
                let streams = in_flight.min(STREAMS);
                Case::Streams(streams, in_flight / streams)
            }
            (Workload::Page(in_flight), Calls::Unary) => Case::Page(in_flight),
            (Workload::Page(_), Calls::Streamed | Calls::Batched) => return Ok(None),
        };
        if matches!(work, Workload::Page(_)) {
            for id in &self.0.conversations {
                if newest(&self.0.client, id, PAGE).await?.len() != PAGE {
                    return Err("a page is not full".into());
                }
            }
        }
        let client = match self.1 {
            Calls::Batched => self.0.client.with_batched_appends(),
            Calls::Unary | Calls::Streamed => self.0.client.clone(),
        };
        let load = case
            .run(&client, &self.0.conversations, length)
            .await
            .map_err(to_failure)?;
        if matches!(work, Workload::Append(_)) {
            self.0.acknowledged.fetch_add(load.done, Ordering::Relaxed);
        }
        Ok(Some(load))
    }

    fn pids(&self) -> Vec<u32> {
        self.0.cluster.pids().to_vec()
    }
}
