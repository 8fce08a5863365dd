//! The inbox, search, assignment, labels and read markers.
//!
//! Each unary RPC is a method of [`crate::Client`] that takes the request and returns the response. The
//! method sets the request's tenant.

pub(crate) mod change_watch;
pub(crate) mod inbox_watch;

use eunoe_proto::desk as proto;
use eunoe_proto::desk::desk_service_client::DeskServiceClient;

use crate::calls::calls;

calls! {
    DeskServiceClient {
        /// Returns a page of conversations, newest activity first. A page may be empty although more follow,
        /// so repeat the call with each `next_page_token` until it is empty.
        list_inbox(ListInboxRequest) -> ListInboxResponse;
        /// Returns a page of a person's conversations as they see them, with previews and unread counts.
        list_summaries(ListSummariesRequest) -> ListSummariesResponse;
        /// Returns a page of the messages that contain all words of a query, newest first. A page may be
        /// empty although more follow.
        search_messages(SearchMessagesRequest) -> SearchMessagesResponse;
        /// Makes a closed conversation accept messages again (role platform).
        reopen_conversation(ReopenConversationRequest) -> ReopenConversationResponse;
        /// Adds a person to a conversation, or restores one who was removed (role platform).
        add_participant(AddParticipantRequest) -> AddParticipantResponse;
        /// Ends a person's access to a conversation. Their messages stay (role platform).
        remove_participant(RemoveParticipantRequest) -> RemoveParticipantResponse;
        /// Makes an agent a participant and the assignee, or ends the assignment (role platform).
        assign_conversation(AssignConversationRequest) -> AssignConversationResponse;
        /// Changes labels and custom fields (role platform).
        update_conversation(UpdateConversationRequest) -> UpdateConversationResponse;
        /// Advances a participant's read marker.
        mark_read(MarkReadRequest) -> MarkReadResponse;
    }
}
