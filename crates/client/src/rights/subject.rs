//! Calls of `SubjectService`, which serves the rights of data subjects.

use eunoe_proto::rights as proto;
use eunoe_proto::rights::subject_service_client::SubjectServiceClient;

use crate::calls::calls;

calls! {
    SubjectServiceClient {
        /// Returns a person's decisions, restriction and links.
        get_subject(GetSubjectRequest) -> GetSubjectResponse;
        /// Returns one page of the counts of what a tenant stores apart from its conversations.
        get_inventory(GetInventoryRequest) -> GetInventoryResponse;
        /// Replaces a message's content on behalf of the controller, also in a closed conversation and under
        /// restriction. Generates a random request id if it is empty.
        rectify_message(RectifyMessageRequest.request_id) -> RectifyMessageResponse;
        /// Replaces or deletes a stored attribute for a case with a confirmed identity (role dpo).
        rectify_attribute(RectifyAttributeRequest) -> RectifyAttributeResponse;
        /// Restricts the processing of a person's data (GDPR Art. 18). The data is kept, but neither served
        /// nor added to.
        restrict_subject(RestrictSubjectRequest) -> RestrictSubjectResponse;
        /// Ends a restriction. The request must confirm that the person was informed.
        lift_restriction(LiftRestrictionRequest) -> LiftRestrictionResponse;
        /// Blocks a purpose for a person and opens a case (GDPR Art. 21).
        object_to_purpose(ObjectToPurposeRequest) -> ObjectToPurposeResponse;
        /// Ends a purpose for a person and removes the data stored for it, or starts a completed purpose
        /// again.
        complete_purpose(CompletePurposeRequest) -> CompletePurposeResponse;
        /// Records an automated decision about a person (GDPR Art. 22). Generates a random request id if it
        /// is empty.
        record_decision(RecordDecisionRequest.request_id) -> RecordDecisionResponse;
        /// Opens a case for the human review of automated decisions, or returns the open one.
        request_review(RequestReviewRequest) -> RequestReviewResponse;
        /// Stores attributes that the purpose declares, all or none, and returns their minimised values.
        set_attributes(SetAttributesRequest) -> SetAttributesResponse;
        /// Returns the attributes that are stored about a person for a purpose.
        get_attributes(GetAttributesRequest) -> GetAttributesResponse;
        /// Records that an anonymous visitor is a known person. A link is permanent.
        link_subject(LinkSubjectRequest) -> LinkSubjectResponse;
        /// Returns one page of the people who have a reference, an identifying attribute or an address in their
        /// messages (role dpo).
        find_subjects(FindSubjectsRequest) -> FindSubjectsResponse;
        /// Returns what is stored about a person and what applies to it, without any content.
        describe_subject(DescribeSubjectRequest) -> DescribeSubjectResponse;
        /// Returns a short-lived token with which a person can exercise their own rights.
        create_privacy_link(CreatePrivacyLinkRequest) -> CreatePrivacyLinkResponse;
    }
}
