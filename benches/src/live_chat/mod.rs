//! The live-chat load, for any system: messages arrive at a fixed rate in many open conversations, and each
//! is delivered to two subscribers.

pub mod deliveries;
pub mod inboxes;
pub mod load;
pub mod ramp;
