//! `eunoe policy confirm-restore`

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{
    ConfirmRestoreRequest, ConfirmRestoreResponse, GetProcessingPolicyRequest, LostRectification,
};
use eunoe_types::Role;
use serde_json::{Value, json};

pub(super) async fn confirm(global: &Global, void_consents: bool) -> Result<(), Failure> {
    let request = ConfirmRestoreRequest {
        void_consents,
        ..Default::default()
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let list = GetProcessingPolicyRequest {
        list_lost_rectifications: true,
        ..Default::default()
    };
    let listed = client.get_processing_policy(list).await?.lost_rectifications;
    let done = client.confirm_restore(request).await?;
    let lost = listed
        .iter()
        .map(|it| json!({"conversation": it.conversation_id, "seq": it.seq, "redacted": it.redacted}));
    let json = json!({
        "confirmed": done.confirmed,
        "voided_consents": done.voided_consents,
        "repeated_removals": done.repeated_removals,
        "repeated_redactions": done.repeated_redactions,
        "removed_values": done.removed_values,
        "lost_rectification_count": done.lost_rectification_count,
        "lost_rectifications": Value::from_iter(lost),
    });
    output::result(global.output, &json, || text(&done, &listed, void_consents))
}

fn text(done: &ConfirmRestoreResponse, listed: &[LostRectification], void_consents: bool) -> String {
    let mut lines = vec![match (done.confirmed, void_consents) {
        (false, _) => "no restore was waiting for confirmation, so nothing changed".to_owned(),
        (true, false) => "the restore is confirmed".to_owned(),
        (true, true) => format!(
            "the restore is confirmed; consents voided: {}",
            done.voided_consents
        ),
    }];
    let counts = [
        ("participants removed again", done.repeated_removals),
        ("messages redacted again", done.repeated_redactions),
        (
            "outdated titles, labels, fields and attributes removed",
            done.removed_values,
        ),
        ("rectifications lost", done.lost_rectification_count),
    ];
    lines.extend(
        counts
            .iter()
            .filter(|(_, count)| *count > 0)
            .map(|(what, count)| format!("{what}: {count}")),
    );
    for lost in listed {
        let fate = if lost.redacted {
            "is redacted"
        } else {
            "stays, because of a legal hold"
        };
        lines.push(printable(&format!(
            "  conversation {} seq {}: the wrong content {fate}",
            lost.conversation_id, lost.seq
        )));
    }
    lines.join("\n")
}
