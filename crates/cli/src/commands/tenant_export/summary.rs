//! Counts and reports what an export wrote and what it left out.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output, counted};
use eunoe_client::types::ContentState;
use serde_json::{Value, json};

/// Maximum number of changed conversations that the result names.
const CHANGED_IDS_MAX: usize = 1_000;
const UNLISTED: &str =
    "conversations that were already erased or withheld as a whole are neither exported nor counted";
const ERASURES: &str = "content was erased, expired or became withheld during the export, and the output \
    may still contain it: export again";
const BUSY: &str = "the tenant was still changing, so conversations that changed during the export \
    may be missing: stop its writers and export again";

/// The content of one conversation, or of all.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) messages: u64,
    pub(super) attachments: u64,
    pub(super) erased: u64,
    pub(super) redacted: u64,
    pub(super) withheld: u64,
    /// Parts that are erased or withheld, or quote a message that is not an earlier turn.
    pub(super) lost_parts: u64,
    /// Exported messages whose author is erased or withheld.
    pub(super) lost_authors: u64,
    pub(super) lost_participants: u64,
}

impl Counts {
    /// Counts a message that is left out.
    pub(super) fn leave_out(&mut self, state: ContentState) {
        match state {
            ContentState::Redacted => self.redacted += 1,
            ContentState::Withheld => self.withheld += 1,
            ContentState::Unspecified
            | ContentState::Ok
            | ContentState::Erased
            | ContentState::PartlyErased => self.erased += 1,
        }
    }
}

/// The result of an export.
#[derive(Default)]
pub(super) struct Summary {
    conversations: u64,
    counts: Counts,
    changed: u64,
    changed_ids: Vec<String>,
    /// Conversations that changed or were created before they were listed, and were read at the end.
    pub(super) late: u64,
    pub(super) unreadable: u64,
    pub(super) too_large: u64,
    pub(super) is_caught_up: bool,
    pub(super) has_erasures: bool,
}

impl Summary {
    /// Counts a conversation that was written.
    pub(super) fn add(&mut self, counts: &Counts) {
        self.conversations += 1;
        let total = &mut self.counts;
        total.messages += counts.messages;
        total.attachments += counts.attachments;
        total.erased += counts.erased;
        total.redacted += counts.redacted;
        total.withheld += counts.withheld;
        total.lost_parts += counts.lost_parts;
        total.lost_authors += counts.lost_authors;
        total.lost_participants += counts.lost_participants;
    }

    /// Counts a conversation that may have changed after it was read.
    pub(super) fn add_changed(&mut self, id: String) {
        self.changed += 1;
        if self.changed_ids.len() < CHANGED_IDS_MAX {
            self.changed_ids.push(id);
        }
    }

    /// Prints the result, to standard error unless the export went to a file. Fails if a readable
    /// conversation was left out.
    pub(super) fn print(&self, format: Output, is_file: bool) -> Result<(), Failure> {
        for (applies, warning) in [(self.has_erasures, ERASURES), (!self.is_caught_up, BUSY)] {
            if applies {
                output::warn(format, warning);
            }
        }
        match (is_file, format) {
            (true, _) => output::result(format, &self.to_json(), || self.text())?,
            (false, Output::Json) => output::note(&output::json_line(&self.to_json())),
            (false, Output::Text) => output::note(&self.text()),
        }
        if self.too_large == 0 {
            return Ok(());
        }
        let hint = if is_file {
            ""
        } else {
            "; with -o FILE, attachments do not count"
        };
        Err(Failure::local(format!(
            "the export lacks {} of more than 64 MiB{hint}",
            counted(self.too_large, "conversation")
        )))
    }

    fn to_json(&self) -> Value {
        let counts = &self.counts;
        json!({
            "conversations": self.conversations,
            "messages": counts.messages,
            "attachments": counts.attachments,
            "left_out": {
                "conversations": self.unreadable,
                "too_large": self.too_large,
                "erased": counts.erased,
                "redacted": counts.redacted,
                "withheld": counts.withheld,
                "parts": counts.lost_parts,
                "authors": counts.lost_authors,
                "participants": counts.lost_participants,
            },
            "changed": self.changed,
            "changed_ids": self.changed_ids,
            "late": self.late,
            "caught_up": self.is_caught_up,
            "erasures_during_export": self.has_erasures,
            "note": UNLISTED,
        })
    }

    fn text(&self) -> String {
        let counts = &self.counts;
        let mut lines = vec![format!(
            "exported {}, {} and {}",
            counted(self.conversations, "conversation"),
            counted(counts.messages, "message"),
            counted(counts.attachments, "attachment")
        )];
        for (count, what) in [
            (self.unreadable, "conversations left out as erased or withheld"),
            (counts.erased, "messages left out as erased or expired"),
            (counts.redacted, "messages left out as redacted"),
            (counts.withheld, "messages left out as withheld"),
            (
                counts.lost_parts,
                "parts left out as unreadable or as quotations of a missing message",
            ),
            (
                counts.lost_authors,
                "messages without their erased or withheld author",
            ),
            (
                counts.lost_participants,
                "participants left out as erased or withheld",
            ),
            (
                self.changed,
                "conversations that may have changed after they were read",
            ),
            (
                self.late,
                "conversations that changed during the export and were read at its end",
            ),
        ] {
            if count > 0 {
                lines.push(format!("{what}: {count}"));
            }
        }
        lines.push(UNLISTED.to_owned());
        lines.join("\n")
    }
}
