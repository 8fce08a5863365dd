//! The gRPC implementation of [`eunoe_cluster::peer`]: the Raft transport, calls to other nodes, and the service
//! that handles them.
//!
//! Commands and Raft messages are opaque to this module. Chat message bodies never cross the link in
//! plaintext.

mod authorise;
mod changes;
mod client;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod links;
mod outages;
mod ping;
mod replica;
mod server;
mod share_transfers;
mod snapshot;
mod status;
mod transport;
pub use client::PeerClient;
pub use links::PeerLinks;
pub(crate) use links::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, STREAM_WINDOW_BYTES};
pub use server::PeerServer;
pub use transport::GrpcTransport;

/// Maximum size of a message on a peer link. The largest is the answer to a query for a page of messages, which
/// may read 3 MiB of them twice, and their key sets.
pub const PEER_MESSAGE_BYTES_MAX: usize = 12 << 20;
