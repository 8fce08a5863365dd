//! The rows that a query read, in the order of its reads. Each read repeats its key or range, so that a replay
//! cannot take one row for another.

use std::cell::RefCell;
use std::collections::BTreeSet;

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, Kid};

use super::Query;
use crate::data::row::{ConversationRow, KeySetRow, ParticipantRow};
use crate::record::StoredRecord;
use crate::{Row, ScanRange, StateView, table};

/// A view that writes a transcript.
pub(super) struct Recorder<'a> {
    view: &'a dyn StateView,
    transcript: RefCell<Encoder>,
}

impl<'a> Recorder<'a> {
    pub(super) fn new(view: &'a dyn StateView) -> Self {
        let transcript = RefCell::new(Encoder::new());
        Self { view, transcript }
    }

    pub(super) fn finish(self) -> Vec<u8> {
        self.transcript.into_inner().finish()
    }

    fn record(&self, key: &[u8], value: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let mut e = self.transcript.borrow_mut();
        e.bytes(key).u8(u8::from(value.is_some()));
        value.inspect(|value| {
            e.bytes(value);
        })
    }
}

impl StateView for Recorder<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.record(key, self.view.get(key)?))
    }

    fn get_start(&self, key: &[u8], bytes: usize) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.record(key, self.view.get_start(key, bytes)?))
    }

    fn get_new_form(&self, key: &[u8], is_new: fn(&[u8]) -> bool) -> Result<Option<Vec<u8>>, Fault> {
        let value = self.view.get_new_form(key, is_new)?;
        Ok(value.and_then(|value| self.record(key, Some(value))))
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let rows = self.view.scan(range)?;
        let mut e = self.transcript.borrow_mut();
        e.bytes(range.from).bytes(range.to).varint(rows.len() as u64);
        for (key, value) in &rows {
            e.bytes(key).bytes(value);
        }
        Ok(rows)
    }
}

/// A view that reads a transcript.
struct Replay<'a> {
    transcript: RefCell<Decoder<'a>>,
    kids: RefCell<BTreeSet<Kid>>,
}

impl Replay<'_> {
    fn expect(d: &mut Decoder<'_>, key: &[u8]) -> Result<(), DecodeError> {
        (d.bytes()? == key).then_some(()).ok_or(DecodeError::Range)
    }

    /// Collects the keys that a row names.
    fn note(&self, key: &[u8], value: &[u8]) -> Result<(), DecodeError> {
        let mut kids = self.kids.borrow_mut();
        let refs = match key.first().copied() {
            Some(table::CONVERSATION) => {
                kids.insert(ConversationRow::decode(value)?.principal);
                kids.extend(key.last_chunk().copied().map(Kid));
                return Ok(());
            }
            Some(table::PARTICIPANT) => {
                kids.insert(ParticipantRow::decode(value)?.kid);
                return Ok(());
            }
            Some(table::KEY_SET) => KeySetRow::decode(value)?.refs,
            Some(table::RECORD) => StoredRecord::decode(value)?.sealed.refs,
            Some(_) | None => return Ok(()),
        };
        kids.extend(refs.as_slice().iter().map(|key| key.kid));
        Ok(())
    }
}

impl StateView for Replay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let d = &mut *self.transcript.borrow_mut();
        Self::expect(d, key)?;
        let value = d.flag()?.then(|| d.bytes()).transpose()?;
        value.map_or(Ok(()), |value| self.note(key, value))?;
        Ok(value.map(<[u8]>::to_vec))
    }

    /// The query's next read must have another key.
    fn get_new_form(&self, key: &[u8], _: fn(&[u8]) -> bool) -> Result<Option<Vec<u8>>, Fault> {
        let mut ahead = self.transcript.borrow().clone();
        match Self::expect(&mut ahead, key) {
            Ok(()) => self.get(key),
            Err(_) => Ok(None),
        }
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let d = &mut *self.transcript.borrow_mut();
        Self::expect(d, range.from)?;
        Self::expect(d, range.to)?;
        let rows = d.list(range.rows_max, |d| Ok((d.bytes()?.to_vec(), d.bytes()?.to_vec())))?;
        // A caller continues after the last row, and would otherwise never finish.
        let is_ordered = rows.is_sorted_by(|a, b| if range.backward { a.0 > b.0 } else { a.0 < b.0 });
        for (key, value) in &rows {
            if !is_ordered || !(range.from..range.to).contains(&&key[..]) {
                return Err(DecodeError::Range.into());
            }
            self.note(key, value)?;
        }
        Ok(rows)
    }
}

/// Answers a query from the rows that a replica sent for it. Also returns the keys that those rows name. `None` if
/// they are not the rows of this query in a sound state.
pub fn replay<Q: Query>(query: &Q, transcript: &[u8]) -> Option<(Q::Answer, BTreeSet<Kid>)> {
    let view = Replay {
        transcript: RefCell::new(Decoder::new(transcript)),
        kids: RefCell::default(),
    };
    let answer = query.run(&view).ok()?;
    view.transcript.into_inner().finish().ok()?;
    Some((answer, view.kids.into_inner()))
}
