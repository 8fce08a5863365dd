//! `eunoe policy confirm-restore` and `eunoe policy await-backup`

use clap::{ArgGroup, Args};
use eunoe_cli_common::context::{tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{
    AwaitBackupRequest, ConfirmRestoreRequest, ConfirmRestoreResponse, GetProcessingPolicyRequest,
    LeaveOutChangesRequest, LeaveOutChangesResponse, LostRectification, Timestamp,
};
use eunoe_types::Role;

use serde_json::{Value, json};

#[derive(Args)]
#[command(group(ArgGroup::new("requester").requires("since")))]
pub(crate) struct ConfirmArgs {
    /// Treat every consent as withdrawn. Use this if the lost withdrawals cannot be repeated
    #[arg(long)]
    void_consents: bool,
    /// Undo a mistake: do not repeat the redactions and deletions that credentials with this role made in a period
    #[arg(long, value_name = "ROLE", value_parser = ["platform", "agent", "recipient"], group = "requester")]
    leave_out_role: Option<String>,
    /// Or those of tokens with this subject
    #[arg(long, value_name = "NAME", group = "requester")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    leave_out_user: Option<String>,
    /// The start of that period, such as 2026-03-04T09:15:00Z
    #[arg(long, value_name = "TIME", value_parser = date_or_time, requires = "requester")]
    since: Option<Timestamp>,
    /// Its end, which it does not include
    #[arg(long, value_name = "TIME", value_parser = date_or_time, requires = "requester")]
    until: Option<Timestamp>,
    /// Leave them out and confirm. Without this, they are only listed
    #[arg(long, requires = "requester")]
    yes: bool,
}

pub(super) async fn await_backup(global: &Global) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    client.await_backup(AwaitBackupRequest::default()).await?;
    output::result(global.output, &json!({"saved": true}), || {
        "the backup destination has every decision so far".to_owned()
    })
}

fn left_out_json(left_out: &LeaveOutChangesResponse) -> Value {
    let redactions = left_out.redactions.iter();
    let redactions = redactions.map(|it| json!({"conversation": it.conversation_id, "seq": it.seq}));
    json!({
        "redaction_count": left_out.redaction_count,
        "redactions": Value::from_iter(redactions),
        "value_count": left_out.value_count,
        "fenced_count": left_out.fenced_count,
    })
}

fn left_out_text(left_out: &LeaveOutChangesResponse, fate: &str) -> String {
    let mut lines = vec![
        format!(
            "deletions of titles, labels, fields and attributes {fate}: {}",
            left_out.value_count
        ),
        format!("redactions {fate}: {}", left_out.redaction_count),
    ];
    let redactions = left_out.redactions.iter();
    lines.extend(
        redactions.map(|it| printable(&format!("  conversation {} seq {}", it.conversation_id, it.seq))),
    );
    lines.join("\n")
}

pub(super) async fn confirm(global: &Global, args: ConfirmArgs) -> Result<(), Failure> {
    let void_consents = args.void_consents;
    let request = ConfirmRestoreRequest {
        void_consents,
        ..Default::default()
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let mut left_out = None;
    if args.since.is_some() {
        let selection = LeaveOutChangesRequest {
            requester_role: args.leave_out_role.unwrap_or_default(),
            requester_user: args.leave_out_user.unwrap_or_default(),
            since_time: args.since,
            until_time: args.until,
            dry_run: !args.yes,
            ..Default::default()
        };
        left_out = Some(client.leave_out_changes(selection).await?);
    }
    if let Some(count @ 1..) = left_out.as_ref().map(|it| it.fenced_count) {
        let warning = format!(
            "changes that a waiting erasure hides, and that are repeated unless you cancel it first: {count}"
        );
        output::warn(global.output, &warning);
    }
    if let Some(selected) = left_out.as_ref().filter(|_| !args.yes) {
        let json = json!({"confirmed": false, "selected": left_out_json(selected)});
        output::result(global.output, &json, || left_out_text(selected, "to leave out"))?;
        return Err(Failure::local(
            "nothing changed; add --yes to leave these out and confirm the restore",
        ));
    }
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
        "left_out": left_out.as_ref().map(left_out_json),
    });
    output::result(global.output, &json, || {
        let mut parts = vec![text(&done, &listed, void_consents)];
        parts.extend(left_out.as_ref().map(|it| left_out_text(it, "left out")));
        parts.join("\n")
    })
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
