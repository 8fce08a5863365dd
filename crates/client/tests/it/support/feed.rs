//! The scripted `TailConversations` of the mock nodes.

use std::sync::Mutex;

use eunoe_proto::chat::subscription_event::Outcome;
use eunoe_proto::chat::tail_conversation_response::Event;
use eunoe_proto::chat::{
    ConversationClosed, Heartbeat, Subscription, SubscriptionEvent, TailConversationResponse,
    TailConversationsRequest, TailConversationsResponse,
};
use tonic::Status;

use super::message_with_seq;
use super::service::{Chat, rpc_status, start_of};

/// What a node does next for a subscription.
pub(crate) enum Step {
    Message(u64),
    /// A message whose event names a new leader.
    MessageAfterElection {
        seq: u64,
        leader: String,
    },
    /// Ends the subscription.
    Fail(Status),
    /// Ends the stream.
    Break,
    Close,
}

/// The script and the record of all feeds.
#[derive(Default)]
pub(crate) struct Feeds {
    /// The steps after the first heartbeat, for each subscription in order of arrival. Later subscriptions
    /// are closed.
    pub(crate) scripts: Mutex<Vec<Vec<Step>>>,
    /// The node and the start of each subscription.
    pub(crate) subscribed: Mutex<Vec<(String, String)>>,
    /// The number of subscriptions in each request.
    pub(crate) batches: Mutex<Vec<usize>>,
}

type Answer = Result<TailConversationsResponse, Status>;

pub(super) fn answers(chat: &Chat, request: TailConversationsRequest) -> Vec<Answer> {
    let batches = &chat.state.feeds.batches;
    batches.lock().unwrap().push(request.subscribe.len());
    let subscriptions = request.subscribe.into_iter();
    subscriptions.flat_map(|it| play(chat, it)).collect()
}

fn play(chat: &Chat, subscription: Subscription) -> Vec<Answer> {
    let feeds = &chat.state.feeds;
    let id = subscription.id;
    let start = start_of(subscription.tail.unwrap());
    let mut subscribed = feeds.subscribed.lock().unwrap();
    let mut scripts = feeds.scripts.lock().unwrap();
    let script = scripts.get_mut(subscribed.len()).map(std::mem::take);
    subscribed.push((chat.address.clone(), start));

    let answer = |outcome, leader| TailConversationsResponse {
        events: vec![SubscriptionEvent {
            id,
            outcome: Some(outcome),
            leader,
        }],
    };
    let tail = |event, position| {
        Outcome::Tail(TailConversationResponse {
            event: Some(event),
            position,
            as_visitor: None,
        })
    };
    let message = |seq| tail(Event::Message(message_with_seq(seq)), format!("position:{seq}"));
    let heartbeat = tail(Event::Heartbeat(Heartbeat::default()), String::new());
    let mut answers = vec![Ok(answer(heartbeat, chat.record_served().unwrap_or_default()))];
    for step in script.unwrap_or_else(|| vec![Step::Close]) {
        let outcome = match step {
            Step::Message(seq) => message(seq),
            Step::MessageAfterElection { seq, leader } => {
                answers.push(Ok(answer(message(seq), leader)));
                continue;
            }
            Step::Fail(status) => Outcome::Error(rpc_status(&status)),
            Step::Close => tail(Event::Closed(ConversationClosed::default()), String::new()),
            Step::Break => {
                answers.push(Err(Status::unavailable("broken")));
                break;
            }
        };
        answers.push(Ok(answer(outcome, String::new())));
    }
    answers
}
