//! The page token of an export. It has ids, and nothing that names a person.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_chat::moving::departure::Progress;
use eunoe_chat::page_token::invalid_token;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::RecordName;
use eunoe_types::{DecodeError, Decoder, Encoder, Kid, MessageId};

use super::walk::Position;

const TOKEN_BYTES_MAX: usize = 512;

/// Where an export continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    /// An export must not continue in another move, because the tenant was served in between.
    pub(super) move_id: [u8; 16],
    /// The size of the transparency log at the first page. The access ledger may create keys later, and the export must
    /// have either a key and its records, or neither.
    pub(super) log_size: u64,
    /// The index of the stage.
    pub(super) stage: u8,
    pub(super) place: Place,
}

/// Where a stage continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Start,
    /// At a key, of whose conversation some items may have been sent.
    AtKey(Position, Progress),
    AfterRecord(RecordName),
}

impl Cursor {
    pub(super) fn encode(&self) -> String {
        let mut e = Encoder::new();
        e.fixed(&self.move_id).varint(self.log_size).u8(self.stage);
        match &self.place {
            Place::Start => e.u8(0),
            Place::AtKey(position, progress) => e
                .u8(1)
                .fixed(&position.top.0)
                .bytes(position.below.as_ref().map_or(&[], |kid| &kid.0))
                .varint(progress.seq)
                .varint(progress.chunks.into())
                .fixed(&progress.previous.0),
            Place::AfterRecord(name) => e.u8(2).bytes(&name.key()),
        };
        URL_SAFE_NO_PAD.encode(e.finish())
    }

    pub(super) fn decode(token: &str) -> ApiResult<Self> {
        let bytes = (token.len() <= TOKEN_BYTES_MAX).then(|| URL_SAFE_NO_PAD.decode(token).ok());
        let cursor = bytes.flatten().and_then(|bytes| Self::take(&bytes).ok());
        cursor.ok_or_else(invalid_token)
    }

    fn take(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        let move_id = d.array()?;
        let log_size = d.varint()?;
        let stage = d.u8()?;
        let place = match d.u8()? {
            0 => Place::Start,
            1 => {
                let position = Position {
                    top: Kid(d.array()?),
                    below: Kid::try_from(d.bytes()?).ok(),
                };
                let progress = Progress {
                    seq: d.varint()?,
                    chunks: d.varint_u32()?,
                    previous: MessageId(d.array()?),
                };
                Place::AtKey(position, progress)
            }
            2 => Place::AfterRecord(RecordName::from_key(d.bytes()?)?),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        d.finish()?;
        Ok(Self {
            move_id,
            log_size,
            stage,
            place,
        })
    }
}
