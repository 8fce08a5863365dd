//! The link from a message to its parent, and the index in the other direction. Neither is encrypted.

use eunoe_types::{ConversationId, DecodeError, Decoder, MessageId, Seq};

use crate::encoding::{fields, value};
use crate::table;

/// What a message is to its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ChildKind {
    /// A message in the parent's thread.
    Reply = 1,
    /// State on the parent, such as a reaction.
    Annotation = 2,
}

value! { ChildKind: |it, e| e.u8(*it as u8), |d| Self::from_tag(d.u8()?) }

impl ChildKind {
    fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        match tag {
            1 => Ok(Self::Reply),
            2 => Ok(Self::Annotation),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// The parent of a message. It never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parent {
    /// An earlier message of the same conversation. An id is the same for every reader, unlike a sequence number.
    pub id: MessageId,
    /// What the message is to it.
    pub kind: ChildKind,
}

fields! { Parent { kind, id } }

impl Parent {
    /// Whether a message with this parent is an annotation.
    pub fn is_annotated(parent: Option<Self>) -> bool {
        parent.is_some_and(|it| it.kind == ChildKind::Annotation)
    }
}

/// An entry of the index. Its row has no value.
#[derive(Clone, Copy)]
pub(in crate::data) struct ChildEntry {
    pub(in crate::data) conversation: ConversationId,
    pub(in crate::data) parent: Seq,
    pub(in crate::data) kind: ChildKind,
    pub(in crate::data) child: Seq,
}

impl ChildEntry {
    pub(in crate::data) fn key(self) -> Vec<u8> {
        let parent = self.parent.0.to_be_bytes();
        let child = self.child.0.to_be_bytes();
        table::key(
            table::CHILD,
            &[self.conversation.as_bytes(), &parent, &[self.kind as u8], &child],
        )
    }

    pub(in crate::data) fn read(key: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(key);
        let _table = d.u8()?;
        let entry = Self {
            conversation: ConversationId(d.array()?),
            parent: Seq(u64::from_be_bytes(d.array()?)),
            kind: ChildKind::from_tag(d.u8()?)?,
            child: Seq(u64::from_be_bytes(d.array()?)),
        };
        d.finish()?;
        Ok(entry)
    }
}
