//! Queries of attachments.

use eunoe_types::{AttachmentId, ConversationId, Fault, TimeMs, limits};

use super::Query;
use crate::StateView;
use crate::data::attachment::{AttachmentRow, ChunkRow};
use crate::data::desk::row::DeskRow;
use crate::data::query::{self, AttachmentName};
use crate::data::row::KeySetRow;

/// Asks for an attachment, complete or not, and for the key set of its chunks.
pub struct AttachmentOf(pub ConversationId, pub AttachmentId);

impl Query for AttachmentOf {
    type Answer = Option<(AttachmentRow, KeySetRow)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let Some(row) = query::attachment(view, &self.0, &self.1)? else {
            return Ok(None);
        };
        let set = query::key_set(view, &self.0, row.key_set)?;
        if set.is_none() && DeskRow::read(view, &self.0)?.placeholders.is_some() {
            return Ok(None);
        }
        let set = set.ok_or_else(|| Fault::broken("an attachment's key set is missing"))?;
        Ok(Some((row, set)))
    }
}

/// Asks for a chunk of an attachment by its number.
pub struct ChunkOf(pub ConversationId, pub AttachmentId, pub u32);

impl Query for ChunkOf {
    type Answer = Option<ChunkRow>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::chunk(view, &self.0, &self.1, self.2)
    }
}

/// Asks for the attachments that no message refers to, with the times of their latest chunks.
pub struct UploadsAfter {
    /// The last of the previous page.
    pub after: Option<AttachmentName>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for UploadsAfter {
    type Answer = Vec<(AttachmentName, TimeMs)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::uploads(view, self.after.as_ref(), self.rows.min(limits::PAGE_MAX))
    }
}
