//! Tokens that callers hold: page tokens and positions. They contain only numbers and conversation ids, and
//! are validated against the request that they are sent with.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Incarnation, Seq};

use crate::call::cluster_tag::ClusterTag;

const FORMAT: u8 = 1;
/// Format of a message page token that includes the control index.
const FORMAT_WITH_CONTROL: u8 = 2;
/// Format of a position whose holder has placeholders.
const FORMAT_WITH_PLACEHOLDERS: u8 = 2;
/// Format of a copy's position.
const FORMAT_OF_COPY: u8 = 3;
const TOKEN_CHARS_MAX: usize = 128;

/// The position of a tail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The incarnation of the data that it belongs to.
    pub incarnation: Incarnation,
    /// The cluster that issued it.
    pub cluster: ClusterTag,
    /// The control group's applied index at that time.
    pub control_index: u64,
    /// The last message that was seen.
    pub seq: Seq,
    /// The last message revision that was seen, counted per conversation.
    pub revision: u64,
    /// Whether content was withheld or fenced, so that its holder must be told if that has ended.
    pub has_placeholders: bool,
}

impl Position {
    /// Encodes the position as a token.
    pub fn encode(self) -> String {
        let mut e = Encoder::new();
        self.write(&mut e);
        URL_SAFE_NO_PAD.encode(e.as_slice())
    }

    fn write(self, e: &mut Encoder) {
        self.cluster.write(e);
        e.u8(if self.has_placeholders {
            FORMAT_WITH_PLACEHOLDERS
        } else {
            FORMAT
        })
        .varint(u64::from(self.incarnation.0))
        .varint(self.control_index)
        .varint(self.seq.0)
        .varint(self.revision);
    }

    /// Decodes a token received in `field`.
    pub fn decode(token: &str, field: &'static str) -> ApiResult<Self> {
        decode_any(token, field, Self::read)
    }

    fn read(format: u8, d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let (cluster, format) = ClusterTag::read(format, d)?;
        Ok(Self {
            cluster,
            has_placeholders: match format {
                FORMAT => false,
                FORMAT_WITH_PLACEHOLDERS => true,
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
            incarnation: Incarnation(d.varint_u32()?),
            control_index: d.varint()?,
            seq: Seq(d.varint()?),
            revision: d.varint()?,
        })
    }
}

/// What a copy of a conversation has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CopyPosition {
    /// It has what was readable up to here. After a removal of everything, that is no message.
    pub at: Position,
    /// The last message that was ever passed. Earlier ones are not new.
    pub seen: Seq,
    /// Whether the tenant had a policy. The first one can withhold content without a status of its owner.
    pub has_policy: bool,
    /// Whether the conversation had a visitor. Their decisions apply to earlier messages too.
    pub has_visitor: bool,
}

impl CopyPosition {
    pub(super) fn encode(self) -> String {
        let mut e = Encoder::new();
        e.u8(FORMAT_OF_COPY);
        self.at.write(&mut e);
        e.varint(self.seen.0)
            .u8(self.has_policy.into())
            .u8(self.has_visitor.into());
        URL_SAFE_NO_PAD.encode(e.as_slice())
    }

    pub(super) fn decode(token: &str) -> ApiResult<Self> {
        decode_any(token, "position", |format, d| match format {
            FORMAT_OF_COPY => Ok(Self {
                at: Position::read(d.u8()?, d)?,
                seen: Seq(d.varint()?),
                has_policy: d.flag()?,
                has_visitor: d.flag()?,
            }),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

/// Where the next page of messages starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MessagesPage {
    /// The incarnation of the data that it belongs to. In another incarnation, a sequence number may refer to
    /// a different message.
    pub incarnation: Incarnation,
    /// The conversation.
    pub conversation: ConversationId,
    /// Newest first.
    pub backward: bool,
    /// The first message of the page.
    pub from: Seq,
    /// The revision count before the first page was read. A tail that starts after the last page must report
    /// revisions made during paging.
    pub revision: u64,
    /// The control group's applied index before the first page was read. Such a tail must also report
    /// erasures since then.
    pub control_index: u64,
}

impl MessagesPage {
    /// Encodes the token.
    pub(crate) fn encode(self) -> String {
        let mut e = Encoder::new();
        e.u8(FORMAT_WITH_CONTROL)
            .varint(u64::from(self.incarnation.0))
            .fixed(self.conversation.as_bytes())
            .u8(u8::from(self.backward))
            .varint(self.from.0)
            .varint(self.revision)
            .varint(self.control_index);
        URL_SAFE_NO_PAD.encode(e.as_slice())
    }

    /// Decodes a token.
    pub(crate) fn decode(token: &str) -> ApiResult<Self> {
        decode_any(token, "page_token", |format, d| {
            Ok(Self {
                incarnation: Incarnation(d.varint_u32()?),
                conversation: ConversationId(d.array()?),
                backward: d.flag()?,
                from: Seq(d.varint()?),
                revision: d.varint()?,
                control_index: match format {
                    FORMAT_WITH_CONTROL => d.varint()?,
                    unknown => return Err(DecodeError::UnknownTag(unknown)),
                },
            })
        })
    }
}

/// Encodes a token for the last conversation of a page.
pub(super) fn encode_conversation(id: ConversationId) -> String {
    let mut e = Encoder::new();
    e.u8(FORMAT).fixed(id.as_bytes());
    URL_SAFE_NO_PAD.encode(e.as_slice())
}

/// Decodes a conversation page token.
pub(super) fn decode_conversation(token: &str) -> ApiResult<ConversationId> {
    decode(token, "page_token", |d| Ok(ConversationId(d.array()?)))
}

/// Encodes a token for the number of a page's last item.
pub fn encode_number(number: u64) -> String {
    let mut e = Encoder::new();
    e.u8(FORMAT).varint(number);
    URL_SAFE_NO_PAD.encode(e.as_slice())
}

/// Decodes a numbered page token.
pub fn decode_number(token: &str) -> ApiResult<u64> {
    decode(token, "page_token", |d| d.varint())
}

fn decode<T>(
    token: &str,
    field: &'static str,
    read: impl FnOnce(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> ApiResult<T> {
    decode_any(token, field, |format, d| match format {
        FORMAT => read(d),
        unknown => Err(DecodeError::UnknownTag(unknown)),
    })
}

fn decode_any<T>(
    token: &str,
    field: &'static str,
    read: impl FnOnce(u8, &mut Decoder<'_>) -> Result<T, DecodeError>,
) -> ApiResult<T> {
    let malformed = || ApiError::invalid(field, "must be a token that this service issued");
    if token.len() > TOKEN_CHARS_MAX {
        return Err(malformed());
    }
    let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|_| malformed())?;
    let mut d = Decoder::new(&bytes);
    let decoded = d.u8().and_then(|format| read(format, &mut d));
    match (decoded, d.finish()) {
        (Ok(value), Ok(())) => Ok(value),
        (Ok(_) | Err(_), Ok(()) | Err(_)) => Err(malformed()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip_and_malformed_ones_are_rejected() {
        let position = Position {
            incarnation: Incarnation(1),
            cluster: ClusterTag::of(eunoe_types::Realm([7; 16])),
            control_index: 300,
            seq: Seq(7),
            revision: 2,
            has_placeholders: true,
        };
        assert_eq!(
            Position::decode(&position.encode(), "position").ok(),
            Some(position)
        );
        let page = MessagesPage {
            incarnation: Incarnation(2),
            conversation: ConversationId([3; 16]),
            backward: true,
            from: Seq(9),
            revision: 1,
            control_index: 400,
        };
        assert_eq!(MessagesPage::decode(&page.encode()).ok(), Some(page));
        for bad in ["", "!", "AA", "AQ", &"A".repeat(500), &page.encode()[..10]] {
            let error = MessagesPage::decode(bad).expect_err("the token is invalid");
            assert_eq!(error.field.as_deref(), Some("page_token"));
        }
        assert!(MessagesPage::decode(&position.encode()).is_err());
    }
}
