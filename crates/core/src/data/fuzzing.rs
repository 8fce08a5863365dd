//! Fuzz targets for a data group's encodings.

use eunoe_types::fuzzing::Form;

use super::attachment::{AttachmentRow, ChunkRow, UploadRow};
use super::command::decode_command;
use super::purge_row::PurgeRow;
use super::reply::encode_replies;
use super::revision_state::{EditRow, RevisionRow};
use super::row::{MessageIdRow, SubjectRow};
use super::{
    ConversationRow, HeadRow, KeySetRow, MessageRow, ParticipantRow, decode_replies, encode_command,
    encode_operation,
};

/// Every type that has a canonical encoding.
pub(crate) const FORMS: &[Form] = &[
    ("data command", |bytes| {
        let operations: Vec<Vec<u8>> = decode_command(bytes)?.iter().map(encode_operation).collect();
        Ok(encode_command(operations.iter().map(Vec::as_slice)).into())
    }),
    ("data replies", |bytes| {
        Ok(encode_replies(&decode_replies(bytes)?).into())
    }),
    ("conversation row", |bytes| {
        Ok(ConversationRow::decode(bytes)?.encode().into())
    }),
    ("head row", |bytes| Ok(HeadRow::decode(bytes)?.encode().into())),
    ("participant row", |bytes| {
        let row = ParticipantRow::decode(bytes)?;
        Ok(ParticipantRow::encode(&row.kid, row.kind, &row.sealed).into())
    }),
    ("key set row", |bytes| {
        Ok(KeySetRow::decode(bytes)?.encode().into())
    }),
    ("purge row", |bytes| Ok(PurgeRow::decode(bytes)?.encode().into())),
    ("message row", |bytes| {
        Ok(MessageRow::decode(bytes)?.to_bytes().into())
    }),
    ("message id row", |bytes| {
        Ok(MessageIdRow::decode(bytes)?.encode().into())
    }),
    ("attachment row", |bytes| {
        Ok(AttachmentRow::decode(bytes)?.encode().into())
    }),
    ("chunk row", |bytes| {
        let row = ChunkRow::decode(bytes)?;
        Ok(ChunkRow::encode(row.key_set, &row.envelope).into())
    }),
    ("upload row", |bytes| {
        Ok(UploadRow::decode(bytes)?.encode().into())
    }),
    ("revision row", |bytes| {
        Ok(RevisionRow::decode(bytes)?.encode().into())
    }),
    ("edit row", |bytes| Ok(EditRow::decode(bytes)?.encode().into())),
    ("subject row", |bytes| {
        Ok(SubjectRow::decode(bytes)?.encode().into())
    }),
];
