//! Requests that several tests of rights make.

use eunoe_client::input;
use eunoe_client::types::{ConsentMethod, StartConversationRequest};

use super::erasure::visitor;

/// A marketing conversation that is named after its visitor.
pub(crate) fn start_of(name: &str) -> StartConversationRequest {
    StartConversationRequest {
        conversation: Some(input::support(name, visitor(name), "marketing")),
        notice: "chat".into(),
        consented_purposes: vec!["marketing".into()],
        method: ConsentMethod::Checkbox.into(),
        evidence: "form 7".into(),
        ..Default::default()
    }
}

pub(crate) fn hold(subject: &str) -> String {
    format!("hold place --subject {subject} --ground legal-claims --review 2099-01-31")
}
