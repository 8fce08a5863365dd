//! Prints the result of an import, and computes that of a dry run.

use clap::ValueEnum as _;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output};
use serde_json::{Value, json};
use tokio::sync::mpsc::Receiver;

use crate::chat::{Chat, Millis};
use crate::expiry::Rule;
use crate::opening::timestamp;
use crate::tally::{Counts, Tally};

/// What only a dry run reports.
#[derive(Default)]
pub(super) struct Preview {
    private_notes: usize,
    /// Messages that a class without a rule would not keep.
    expired_by_default: usize,
    oldest: Option<Millis>,
    newest: Option<Millis>,
}

impl Preview {
    /// Counts conversations as if the cluster were empty and nothing expired.
    pub(super) async fn of(mut chats: Receiver<Chat>, tally: &Tally, now: Millis) -> Self {
        let mut preview = Self::default();
        while let Some(mut chat) = chats.recv().await {
            tally.conversation_created();
            tally.line_imported();
            if chat.is_closed {
                tally.conversation_closed();
            }
            for turn in &chat.turns {
                tally.message_acked(false, turn.attachments(), 0);
                preview.private_notes += usize::from(turn.is_private);
                preview.oldest = preview.oldest.into_iter().chain(turn.time).min();
                preview.newest = preview.newest.max(turn.time);
            }
            preview.expired_by_default += Rule::DEFAULT.apply(&mut chat, now).messages;
        }
        preview
    }

    fn add_to(&self, json: &mut Value) {
        json["private_notes"] = json!(self.private_notes);
        json["expired_by_default"] = json!(self.expired_by_default);
        json["oldest"] = json!(self.oldest.map(|time| timestamp(time).to_string()));
        json["newest"] = json!(self.newest.map(|time| timestamp(time).to_string()));
    }

    fn text(&self, counts: &Counts, format: &str) -> String {
        let mut text = format!(
            "dry run: the file ({format}) has {} conversations and {} messages, with {} attachments and {} \
             private notes; {} lines skipped, {} lines left out as erased",
            counts.conversations,
            counts.messages,
            counts.attachments,
            self.private_notes,
            counts.skipped,
            counts.erased
        );
        if let Some((oldest, newest)) = self.oldest.zip(self.newest) {
            text.push_str(&format!(
                "\nmessages are from {} to {}; without a retention rule, {} of them have expired",
                timestamp(oldest),
                timestamp(newest),
                self.expired_by_default
            ));
        }
        text
    }
}

/// Prints the warnings and the counts.
pub(super) fn print(
    style: Output,
    tally: &Tally,
    preview: Option<&Preview>,
    seconds: f64,
) -> Result<(), Failure> {
    let counts = tally.counts();
    let warnings = tally.warnings();
    if style == Output::Text {
        for warning in warnings.text() {
            output::note(&format!("eunoe: warning: {warning}"));
        }
    }
    let format = counts.format.and_then(|format| format.to_possible_value());
    let format = format.as_ref().map(|format| format.get_name());
    let mut json = json!({
        "format": format,
        "dry_run": preview.is_some(),
        "conversations": counts.conversations,
        "messages": counts.messages,
        "attachments": counts.attachments,
        "masked": counts.masked,
        "closed": counts.closed,
        "skipped": counts.skipped,
        "erased": counts.erased,
        "expired": counts.expired,
        "expired_conversations": counts.expired_conversations,
        "already_stored": counts.already_stored,
        "unknown_keys": warnings.unknown_keys().counts(),
        "warnings": warnings.to_json(),
        // The measurement is only accurate to milliseconds.
        "seconds": (seconds * 1_000.0).round() / 1_000.0,
    });
    if let Some(preview) = preview {
        preview.add_to(&mut json);
    }
    output::result(style, &json, || match preview {
        Some(preview) => preview.text(&counts, format.unwrap_or("unread")),
        None => text(&counts, seconds),
    })
}

fn text(counts: &Counts, seconds: f64) -> String {
    let mut text = format!(
        "added {} conversations and {} messages in {seconds:.1} s; {} messages were already stored, {} \
         lines skipped, {} lines left out as erased",
        counts.conversations, counts.messages, counts.already_stored, counts.skipped, counts.erased
    );
    if counts.attachments + counts.closed > 0 {
        text.push_str(&format!(
            "\nadded {} attachments and closed {} conversations",
            counts.attachments, counts.closed
        ));
    }
    if counts.masked > 0 {
        text.push_str(&format!("\ncard numbers and IBANs masked: {}", counts.masked));
    }
    if counts.expired + counts.expired_conversations > 0 {
        text.push_str(&format!(
            "\nleft out {} messages and {} whole conversations as expired; see `eunoe retention list`",
            counts.expired, counts.expired_conversations
        ));
    }
    text
}
