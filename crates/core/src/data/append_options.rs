//! The options of an append: private notes, original times, replies and annotations.

use eunoe_types::{DecodeError, Decoder, Encoder};

use super::parent::row::Parent;
use crate::encoding::Field;

/// How an append differs from an ordinary one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AppendOptions {
    /// The message is a private note.
    pub is_private: bool,
    /// Its time is an original one. A first message may then move the conversation's creation back.
    pub is_backdated: bool,
    /// The message that it replies to or annotates.
    pub parent: Option<Parent>,
}

impl Field<'_> for AppendOptions {
    fn put(&self, e: &mut Encoder) {
        let flags = u8::from(self.is_private) | self.parent.map_or(0, |_| Self::HAS_PARENT);
        e.u8(flags).u8(u8::from(self.is_backdated));
        if let Some(parent) = self.parent {
            parent.put(e);
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let flags = d.u8()?;
        if flags > Self::PRIVATE | Self::HAS_PARENT {
            return Err(DecodeError::UnknownTag(flags));
        }
        Ok(Self {
            is_private: flags & Self::PRIVATE != 0,
            is_backdated: d.flag()?,
            parent: (flags & Self::HAS_PARENT != 0)
                .then(|| Parent::take(d))
                .transpose()?,
        })
    }
}

impl AppendOptions {
    const PRIVATE: u8 = 1;
    const HAS_PARENT: u8 = 2;
}
