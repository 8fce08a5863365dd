//! Calls of `MoveService`, which moves a tenant to another cluster.

use eunoe_proto::rights as proto;
use eunoe_proto::rights::move_service_client::MoveServiceClient;

use crate::calls::calls;

calls! {
    MoveServiceClient {
        /// Stops the tenant in the source, so that it can be exported (role dpo).
        start_move(StartMoveRequest) -> StartMoveResponse;
        /// Lets the source serve the tenant again (role dpo).
        cancel_move(CancelMoveRequest) -> CancelMoveResponse;
        /// Returns a page of the rights (role dpo) or of the content (role platform).
        export_move(ExportMoveRequest) -> ExportMoveResponse;
        /// Stores exported items in the target, with the role that exported them.
        import_move(ImportMoveRequest) -> ImportMoveResponse;
        /// Declares one part complete. After both, the target serves the tenant.
        finish_move(FinishMoveRequest) -> FinishMoveResponse;
    }
}
