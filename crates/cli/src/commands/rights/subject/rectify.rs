//! `eunoe subject rectify`

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_time, object, short};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::types::RectifyMessageRequest;
use eunoe_client::types::rectify_message_request::Message;

use super::args::RectifyArgs;
use crate::commands::chat::name_of;

/// Replaces the content of a message on behalf of the controller. The output is the same as for `eunoe edit`.
pub(super) async fn run(global: &Global, arguments: RectifyArgs) -> Result<(), Failure> {
    let message = match (arguments.message.message_id, arguments.message.seq) {
        (Some(id), _) => Message::MessageId(id),
        (None, seq) => Message::Seq(seq.unwrap_or_default()),
    };
    let request = RectifyMessageRequest {
        conversation: Some(name_of(arguments.which)),
        message: Some(message),
        parts: vec![arguments.people.text(arguments.text)],
        drop_about: arguments.people.drop_about,
        purpose: global.purpose.clone(),
        request_id: arguments.request_id.unwrap_or_default(),
        case_id: arguments.case.unwrap_or_default(),
        ..Default::default()
    };
    let client = tenant_client(global).await?;
    let edited = client.rectify_message(request).await?.edit.unwrap_or_default();
    let mut json = object([
        ("seq", edited.seq.into()),
        ("message_id", edited.message_id.clone().into()),
        ("replayed", edited.replayed.into()),
        ("edit", edited.edit.into()),
        (
            "state",
            short(edited.state().as_str_name(), "CONTENT_STATE_").into(),
        ),
    ]);
    insert_time(&mut json, "time_ms", edited.time.as_ref());
    output::result(global.output, &json.into(), || {
        format!("{}  {}  edit {}", edited.seq, edited.message_id, edited.edit)
    })
}
