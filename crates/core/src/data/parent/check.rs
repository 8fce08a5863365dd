//! Which message may be the parent of a new one.

use eunoe_types::{ConversationId, Fault, Seq};

use super::row::{ChildKind, Parent};
use crate::StateView;
use crate::data::query::{message, message_seq};
use crate::data::reply::Rejection;

/// Returns the sequence number of a new message's parent. `is_forbidden` holds for the notes, unless the new message
/// is one too.
pub(in crate::data) fn parent_seq(
    view: &dyn StateView,
    id: &ConversationId,
    parent: Parent,
    purpose: u8,
    is_forbidden: impl Fn(Seq) -> bool,
) -> Result<Result<Seq, Rejection>, Fault> {
    let Some(seq) = message_seq(view, id, &parent.id)? else {
        return Ok(Err(Rejection::NoSuchParent));
    };
    // This is first, so that a visitor gets no other rejection for a note.
    if is_forbidden(seq) {
        return Ok(Err(Rejection::ParentIsNote));
    }
    let row =
        message(view, id, seq)?.ok_or_else(|| Fault::broken("a message id refers to a missing message"))?;
    Ok(match (parent.kind, row.parent.map(|it| it.kind)) {
        (ChildKind::Reply, None) => Ok(seq),
        (ChildKind::Reply, Some(_)) | (ChildKind::Annotation, Some(ChildKind::Annotation)) => {
            Err(Rejection::ParentHasParent)
        }
        // All values of a name then end together, and none outlasts the one that took it back.
        (ChildKind::Annotation, _) if row.purpose != purpose => Err(Rejection::ParentPurposeDiffers),
        (ChildKind::Annotation, _) => Ok(seq),
    })
}
