//! The conversations and the activity index that the benchmarks of the support desk share.

use std::error::Error;
use std::time::{Duration, Instant};

use eunoe_benches::cases::PURPOSE;
use eunoe_client::desk_types::ListInboxRequest;
use eunoe_client::types::{MessageInput, Participant, ParticipantKind};
use eunoe_client::{Client, ClientError, input};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

pub(crate) const TENANT: &str = "bench";
const TEXT: &str = "Could you look whether my parcel has been sent?";
/// Conversations share their visitors, because a new visitor costs another key. A conversation is in its
/// visitor's shard, so there are enough to use every data group.
const VISITORS: usize = 256;
const IN_FLIGHT: usize = 512;
/// Conversations between two lines of progress.
const PROGRESS: usize = 20_000;
const BUILD_TIMEOUT: Duration = Duration::from_mins(30);

pub(crate) type Outcome<T> = Result<T, Box<dyn Error>>;

/// The visitor of the conversation with this number.
pub(crate) fn visitor(number: usize) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("visitor/{}", number % VISITORS))
}

/// A short message from the visitor of the conversation with this number and id.
pub(crate) fn message(number: usize, id: &str) -> MessageInput {
    input::text_message(id, visitor(number), PURPOSE, TEXT)
}

/// Creates conversations without messages, and returns their ids in the order of their numbers.
pub(crate) async fn create(client: &Client, count: usize) -> Result<Vec<String>, ClientError> {
    let started = Instant::now();
    let one = async |number: usize| {
        let request = input::support(number.to_string(), visitor(number), PURPOSE);
        let id = client.create_conversation(request).await?.conversation.id;
        if number % PROGRESS == PROGRESS - 1 {
            let done = number + 1;
            let seconds = started.elapsed().as_secs_f64();
            let rate = done as f64 / seconds;
            eprintln!("{done} of {count} conversations are created, {rate:.0} per second");
        }
        Ok::<_, ClientError>((number, id))
    };
    // Unordered, so that a slow group does not hold up the calls to the others.
    let calls = stream::iter(0..count).map(one).buffer_unordered(IN_FLIGHT);
    let mut created: Vec<(usize, String)> = calls.try_collect().await?;
    created.sort_unstable();
    Ok(created.into_iter().map(|(_, id)| id).collect())
}

/// Appends messages in their order.
pub(crate) async fn append(client: &Client, messages: Vec<MessageInput>) -> Result<(), ClientError> {
    for ack in client.append_many(messages).await {
        ack?;
    }
    Ok(())
}

/// Builds the activity index of a cluster by listing an inbox, and returns the seconds that it took.
pub(crate) async fn build_index(client: &Client) -> Result<f64, ClientError> {
    let started = Instant::now();
    loop {
        match client.list_inbox(ListInboxRequest::default()).await {
            Ok(_) => return Ok(started.elapsed().as_secs_f64()),
            Err(error) if is_building(&error) && started.elapsed() < BUILD_TIMEOUT => {
                eprintln!("the activity index is still being built");
            }
            Err(error) => return Err(error),
        }
    }
}

/// The client retries until the call's deadline, which may cut its last attempt short.
fn is_building(error: &ClientError) -> bool {
    error.reason == "INDEX_BUILDING" || error.reason == "DEADLINE_EXCEEDED"
}
