//! Reports how long a message spends in each stage on a node. The process decides where the durations go.

use std::sync::OnceLock;
use std::time::Duration;

static RECORDER: OnceLock<fn(MessageStage, Duration)> = OnceLock::new();

/// A part of a message's way from the call to its subscribers, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageStage {
    /// The checks, the keys and the encryption of one message.
    Encrypt,
    /// How long a command's oldest operation waited for its round.
    Round,
    /// From a write to this node's log until it is durable. It overlaps with `Replicate`.
    Sync,
    /// From a data group's proposal until the leader starts to apply it.
    Replicate,
    /// One batch of a data group's entries.
    Apply,
    /// From apply until a feed has decrypted the messages of its round, for the oldest of them.
    Feed,
}

impl MessageStage {
    /// Sends all later durations to `recorder`. Only the first call has an effect.
    pub fn install(recorder: fn(Self, Duration)) {
        RECORDER.get_or_init(|| recorder);
    }

    /// Reports a duration of this stage.
    pub fn record(self, duration: Duration) {
        if let Some(recorder) = RECORDER.get() {
            recorder(self, duration);
        }
    }

    /// The value of the label `stage`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Encrypt => "encrypt",
            Self::Round => "round",
            Self::Sync => "sync",
            Self::Replicate => "replicate",
            Self::Apply => "apply",
            Self::Feed => "feed",
        }
    }
}
