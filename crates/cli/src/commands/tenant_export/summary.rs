//! Counts and reports what an export wrote and what it left out.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output, counted};
use eunoe_client::types::ContentState;
use serde_json::{Map, Value, json};

use super::people::Inventory;

/// Maximum number of changed conversations that the result names.
const CHANGED_IDS_MAX: usize = 1_000;
const ERASED: &str = "conversations that were already erased, even if that can still be cancelled, and uploads \
    without a message are neither exported nor counted";
const UNCOUNTED: &str = "conversations that were already erased or withheld as a whole, links, attributes, consents, \
    restrictions and legal holds are neither exported nor counted: that needs the role platform";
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
    /// Readable annotations of a message that is left out.
    pub(super) lost_annotations: u64,
    /// Exported messages whose author is erased or withheld.
    pub(super) lost_authors: u64,
    pub(super) lost_participants: u64,
    /// Purposes of a conversation whose labels, fields or title are withheld.
    pub(super) lost_details: u64,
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
    /// Conversations that the inbox did not list, if it counts them.
    pub(super) omitted: Option<u64>,
    pub(super) inventory: Inventory,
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
        total.lost_annotations += counts.lost_annotations;
        total.lost_authors += counts.lost_authors;
        total.lost_participants += counts.lost_participants;
        total.lost_details += counts.lost_details;
    }

    fn note(&self) -> &'static str {
        self.omitted
            .and(self.inventory.left_out())
            .map_or(UNCOUNTED, |_| ERASED)
    }

    fn lost_conversations(&self) -> u64 {
        self.unreadable + self.omitted.unwrap_or(0)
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
        let values = self
            .inventory
            .left_out()
            .map(|all| Map::from_iter(all.into_iter().map(|it| (it.kind, it.count.into()))));
        json!({
            "links": self.inventory.links(),
            "conversations": self.conversations,
            "messages": counts.messages,
            "attachments": counts.attachments,
            "left_out": {
                "conversations": self.lost_conversations(),
                "too_large": self.too_large,
                "erased": counts.erased,
                "redacted": counts.redacted,
                "withheld": counts.withheld,
                "parts": counts.lost_parts,
                "annotations": counts.lost_annotations,
                "authors": counts.lost_authors,
                "participants": counts.lost_participants,
                "details": counts.lost_details,
                "values": values,
            },
            "changed": self.changed,
            "changed_ids": self.changed_ids,
            "late": self.late,
            "caught_up": self.is_caught_up,
            "erasures_during_export": self.has_erasures,
            "note": self.note(),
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
            (self.inventory.links(), "links of visitors exported"),
            (
                self.lost_conversations(),
                "conversations left out as erased, withheld or of another purpose",
            ),
            (
                counts.lost_details,
                "sets of labels, fields and title left out as withheld",
            ),
            (counts.erased, "messages left out as erased or expired"),
            (counts.redacted, "messages left out as redacted"),
            (counts.withheld, "messages left out as withheld"),
            (
                counts.lost_parts,
                "parts left out as unreadable or as quotations of a missing message",
            ),
            (counts.lost_annotations, "annotations left out with their message"),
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
        for it in self.inventory.left_out().into_iter().flatten() {
            let kind = it.kind.replace('_', " ");
            lines.push(output::printable(&format!(
                "{kind} records left out: {} ({})",
                it.count, it.not_moved
            )));
        }
        lines.push(self.note().to_owned());
        lines.join("\n")
    }
}
