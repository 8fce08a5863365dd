//! Upper bounds on the memory of events.

use eunoe_core::data::{ConversationKeys, MessageRow, News, Page};

/// In-memory overhead of an event in bytes, in addition to its content.
pub(super) const FRAME_BYTES: usize = 256;

pub(super) fn news_bytes((news, _): &(News, ConversationKeys)) -> usize {
    match news {
        News::Revisions { page, .. } | News::Messages { page, .. } => page_bytes(page),
        News::Missing | News::Removed => 0,
    }
}

pub(super) fn page_bytes(page: &Page) -> usize {
    page.messages.iter().map(|(_, row)| row_bytes(row)).sum()
}

pub(super) fn row_bytes(row: &MessageRow) -> usize {
    FRAME_BYTES + row.envelope_bytes()
}
