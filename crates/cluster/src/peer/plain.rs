//! The calls that every admitted node may make, and that pass their protocol messages through unchanged.
//!
//! Each is declared here once. Both traits, both ends of the gRPC call and the simulator's link come from that line.
//! A call that carries a key, or that only some nodes may make, is written out in [`PeerCalls`](super::calls::PeerCalls)
//! instead, so that its checks stand next to it.

use std::time::Duration;

use eunoe_proto::peer as proto;
use eunoe_raft::TransportError;
use eunoe_types::NodeId;

/// Passes the table of plain calls to the macro `$define`. The text after `else` is the error that the caller gets if
/// the handler has no answer.
#[macro_export]
macro_rules! plain_peer_calls {
    ($define:ident) => {
        $define! {
            /// Waits until the node has applied an entry of the control group.
            await_applied(AwaitAppliedRequest) -> AwaitAppliedResponse,
                else "the entry was not applied in time";

            /// Cosigns a checkpoint of the transparency log. The line is empty if the node's tree differs or is
            /// smaller.
            cosign(CosignRequest) -> CosignResponse,
                else "the checkpoint was not cosigned";

            /// Waits until the node has stored the reads that it has served in the access ledger.
            flush_ledger(FlushLedgerRequest) -> FlushLedgerResponse,
                else "the ledger was not stored in time";

            /// Confirms that the caller is leaving, and that no root needs its share.
            confirm_departure(ConfirmDepartureRequest) -> ConfirmDepartureResponse,
                else "the caller's departure is not confirmed";

            /// Checks the report of a rolled-back node, and returns whether that node is quarantined.
            report_rollback(ReportRollbackRequest) -> ReportRollbackResponse,
                else "the report cannot be checked yet";

            /// Passes an encrypted draft or a read marker to the node's tails, and waits for none of them.
            relay_notice(RelayNoticeRequest) -> RelayNoticeResponse,
                else "the notice is malformed";
        }
    };
}

macro_rules! traits {
    ($($(#[$doc:meta])* $call:ident($request:ident) -> $response:ident, else $refusal:literal;)*) => {
        /// The caller's end. Each call completes within `timeout`.
        #[async_trait::async_trait]
        pub trait PlainCalls {$(
            $(#[$doc])*
            async fn $call(
                &self,
                to: NodeId,
                request: proto::$request,
                timeout: Duration,
            ) -> Result<proto::$response, TransportError>;
        )*}

        /// The other end. `from` is the admitted node that made the call. `None` refuses it.
        #[async_trait::async_trait]
        pub trait PlainHandler {$(
            $(#[$doc])*
            async fn $call(&self, from: NodeId, request: proto::$request) -> Option<proto::$response>;
        )*}
    };
}

plain_peer_calls!(traits);
