//! What a subscription needs to deliver a message from apply, without a read of the state.

use eunoe_core::data::{KeySetRow, MessageRow, Page, ParticipantRow};
use eunoe_types::Seq;

/// The most authors, and the most key sets, that are kept for one conversation.
const ROWS_MAX: usize = 4;

/// The rows that a conversation's last delivered messages refer to. They are encrypted or hold key ids, and change
/// only when a purge removes what no key can decrypt any more.
#[derive(Default)]
pub(crate) struct RecentRows {
    participants: Vec<(u32, ParticipantRow)>,
    key_sets: Vec<(u32, KeySetRow)>,
}

impl RecentRows {
    /// Keeps the rows that the last message of a page refers to.
    pub(crate) fn remember(&mut self, page: &Page) {
        let Some((_, last)) = page.messages.last() else {
            return;
        };
        keep(
            &mut self.participants,
            page.participants.get_key_value(&last.participant),
        );
        for section in &last.sections {
            keep(&mut self.key_sets, page.key_sets.get_key_value(&section.key_set));
        }
    }

    /// Builds the page of one message, if all rows that it refers to are kept.
    pub(crate) fn page(&self, seq: Seq, row: &MessageRow) -> Option<Page> {
        let sets = row
            .sections
            .iter()
            .map(|section| find(&self.key_sets, section.key_set));
        Some(Page {
            participants: [find(&self.participants, row.participant)?].into(),
            key_sets: sets.collect::<Option<_>>()?,
            messages: vec![(seq, row.clone())],
            ..Page::default()
        })
    }
}

fn find<T: Clone>(rows: &[(u32, T)], number: u32) -> Option<(u32, T)> {
    rows.iter().find(|(kept, _)| *kept == number).cloned()
}

fn keep<T: Clone>(rows: &mut Vec<(u32, T)>, row: Option<(&u32, &T)>) {
    let Some((number, row)) = row.filter(|(number, _)| rows.iter().all(|(kept, _)| kept != *number)) else {
        return;
    };
    if rows.len() == ROWS_MAX {
        rows.remove(0);
    }
    // Most conversations need one or two.
    rows.reserve_exact(1);
    rows.push((*number, row.clone()));
}
