//! Requesting and issuing cosignatures (tlog-witness, `add-checkpoint`). The caller provides transport,
//! storage and the clock.

mod answer;
mod decision;
mod request;

pub use answer::{AnswerError, SIZE_CONTENT_TYPE, WitnessAnswer};
pub use decision::{Refusal, TreeHead, Witness, Witnessed};
pub use request::{ADD_CHECKPOINT_BYTES_MAX, AddCheckpoint, AddCheckpointError};
