//! Decrypts records. Their content is shown as it is, because its texts are readable without decoding it.

use std::collections::BTreeSet;

use eunoe_crypto::{RecordAad, open};
use eunoe_types::ConversationId;

use super::{ContentReader, Report, State, Tally, decoded};
use crate::contents::Record;

impl Report {
    pub(super) fn add_records(&mut self, reader: &mut ContentReader<'_>, records: &BTreeSet<Record>) {
        for record in records {
            let (state, read) = reader.record(record);
            let tally = Tally::of(usize::from(read), 1);
            self.records.entry(state.name()).or_default().add(tally);
            reader.keys.clear();
        }
    }
}

impl ContentReader<'_> {
    /// Tries to decrypt a record.
    fn record(&mut self, record: &Record) -> (State, bool) {
        let state = decoded(&record.refs).map_or(State::Unknown, |refs| self.state(&refs));
        let realms = self.realms.clone();
        let name = record.name.key();
        let opened = self.content_key(&record.refs).and_then(|key| {
            realms.into_iter().find_map(|realm| {
                let aad = RecordAad {
                    realm,
                    name: &name,
                    version: record.version,
                };
                open(key, &aad, &record.envelope).ok()
            })
        });
        if let Some(content) = &opened {
            self.show(ConversationId(record.name.owner.0), state, content, |_| None);
        }
        (state, opened.is_some())
    }
}
