//! Formats compliance documents.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::labelled;
use eunoe_client::accountability_types::Document;
use serde_json::{Map, Value};

fn kind(document: &Document) -> &'static str {
    short(document.kind().as_str_name(), "DOCUMENT_KIND_")
}

/// Formats a document as JSON.
pub fn document_json(document: &Document) -> Map<String, Value> {
    let mut json = object([
        ("document", document.id.clone().into()),
        ("kind", kind(document).into()),
        ("title", document.title.clone().into()),
        ("sha256", hex(&document.sha256).into()),
        ("policy_version", document.policy_version.into()),
        ("valid", document.valid.into()),
    ]);
    insert_text(&mut json, "party", &document.party);
    insert_text(&mut json, "country", &document.country);
    insert_time(&mut json, "issued_at_ms", document.issue_time.as_ref());
    insert_time(&mut json, "expires_at_ms", document.expire_time.as_ref());
    insert_time(&mut json, "recorded_at_ms", document.record_time.as_ref());
    insert_time(&mut json, "revoked_at_ms", document.revoke_time.as_ref());
    json
}

/// Formats a document for a terminal.
pub fn document_text(document: &Document) -> String {
    let state = if document.valid { "valid" } else { "NOT VALID" };
    let details = labelled(&[
        ("title", &document.title),
        ("party", &document.party),
        ("country", &document.country),
        ("issued", &time_text(document.issue_time.as_ref())),
        ("expires", &time_text(document.expire_time.as_ref())),
        ("revoked", &time_text(document.revoke_time.as_ref())),
    ]);
    format!("{}  {}  {state}{details}", document.id, spelling(kind(document)))
}
