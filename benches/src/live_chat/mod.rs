//! The live-chat load, for any system: messages arrive at a fixed rate in many open conversations, and each
//! is delivered to two subscribers.

mod agents;
pub mod deliveries;
pub mod eunoe;
pub mod inboxes;
pub mod load;
pub mod ramp;
pub mod subscribers;
