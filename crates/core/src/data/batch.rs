//! Appends several messages to one conversation, all or none.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault, Seq, limits};

use super::append_options::AppendOptions;
use super::apply::Answer;
use super::command::Append;
use super::desk::apply::append_with;
use super::message_ids;
use super::query::head;
use super::reply::{Rejection, Reply};
use crate::Txn;
use crate::encoding::Field;

/// Messages of one conversation.
#[derive(Clone, Debug, PartialEq)]
pub struct Batch<'a> {
    /// The conversation, which each message names too.
    pub conversation: ConversationId,
    /// The message that must be the conversation's last one.
    pub expected_head: Option<Seq>,
    /// The messages, in order.
    pub messages: Vec<(Append<'a>, AppendOptions)>,
}

impl<'a> Field<'a> for Batch<'a> {
    fn put(&self, e: &mut Encoder) {
        match self.expected_head {
            None => e.u8(0),
            Some(seq) => e.u8(1).varint(seq.0),
        };
        e.varint(self.messages.len() as u64);
        for (message, options) in &self.messages {
            message.put(e);
            options.put(e);
        }
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        let expected_head = d.flag()?.then(|| d.varint().map(Seq)).transpose()?;
        let messages = d.list(limits::ATOMIC_MESSAGES_MAX, |d| {
            Ok((Append::take(d)?, AppendOptions::take(d)?))
        })?;
        let conversation = messages.first().ok_or(DecodeError::Range)?.0.conversation;
        if messages
            .iter()
            .any(|(message, _)| message.conversation != conversation)
        {
            return Err(DecodeError::Range);
        }
        Ok(Self {
            conversation,
            expected_head,
            messages,
        })
    }
}

pub(super) fn append(txn: &mut Txn<'_>, batch: &Batch<'_>) -> Result<Answer, Fault> {
    let Some(head) = head(txn, &batch.conversation)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let mut stored = Vec::new();
    for (message, _) in &batch.messages {
        stored.extend(message_ids::find::<Fault>(
            txn,
            &batch.conversation,
            &head,
            &message.id,
        )?);
    }
    match stored.last() {
        Some(&seq) if stored.len() == batch.messages.len() => return Ok(Ok(Reply::AppendedBefore { seq })),
        Some(_) => return Ok(Err(Rejection::RequestIdReused)),
        None if batch.expected_head.is_some_and(|seq| seq != head.last_seq) => {
            return Ok(Err(Rejection::HeadDiffers));
        }
        None => {}
    }
    let mut trial = Txn::new(&*txn);
    let mut results = Vec::with_capacity(batch.messages.len());
    for (message, options) in &batch.messages {
        match append_with(&mut trial, message, *options)? {
            Ok(Reply::Appended(appended)) => results.push(appended),
            // The batch has this id twice.
            Ok(_) => return Ok(Err(Rejection::RequestIdReused)),
            Err(rejection) => return Ok(Err(rejection)),
        }
    }
    for (key, change) in trial.into_changes() {
        match change {
            Some(value) => txn.put(key, value),
            None => txn.delete(key),
        }
    }
    Ok(Ok(Reply::BatchAppended(results)))
}
