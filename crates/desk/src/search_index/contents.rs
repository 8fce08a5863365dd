//! Decrypts what one block of the search index covers.

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::storage::content::Naming;
use eunoe_chat::storage::encrypted::EncryptedView;
use eunoe_chat::storage::naming::details_name;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::StateView;
use eunoe_core::control::KeyState;
use eunoe_core::data::{self, DeskOf, MessagesFrom, ParticipantKind, Query as _, ReadLimit, Start, Viewer};
use eunoe_core::record::{self, Collection, RecordName};
use eunoe_proto::record::Details;
use eunoe_proto::rights::Attribute;
use eunoe_search::{BLOCK_MESSAGES, Contents, Pending};
use eunoe_types::{ConversationId, KeyRefs, Kid, Seq, limits};

use super::Indexer;
use super::texts::{any_in_message, of_details, texts};

fn kids(refs: &KeyRefs) -> impl Iterator<Item = Kid> {
    refs.as_slice().iter().map(|key| key.kid)
}

impl Indexer {
    fn is_erased(&self, kid: Kid) -> ApiResult<bool> {
        Ok(self.context.keys.key(kid)?.is_none()
            && (self.context.groups.key_state(&kid)?)
                .is_some_and(|it| matches!(it.state, KeyState::Erased { .. })))
    }

    /// Adds the messages that a block lacks. Returns false if the conversation is erased.
    pub(super) fn add_conversation(
        &self,
        view: &dyn StateView,
        block: Pending,
        contents: &mut Contents<'_>,
    ) -> ApiResult<bool> {
        let id = ConversationId(block.owner.0);
        if self.is_erased(block.owner)? {
            return Ok(false);
        }
        let first = block.number as u64 * BLOCK_MESSAGES + 1;
        let mut next = first + u64::from(block.behind_after.unwrap_or(0));
        let mut end = first + BLOCK_MESSAGES;
        while next < end {
            let query = MessagesFrom {
                id,
                viewer: Viewer::TENANT,
                start: Start::Seq(Seq(next)),
                backward: false,
                limit: ReadLimit {
                    rows: (end - next) as usize,
                    bytes: limits::PAGE_BYTES_MAX,
                },
            };
            let read = query.run(view)?;
            end = end.min(read.head.0 + 1);
            next = read.page.messages.last().map_or(end, |(last, _)| last.0 + 1);
            contents.add_keys(read.page.key_sets.values().flat_map(|set| kids(&set.refs)));
            // The messages of a visitor count as erased with their reference, whatever their own keys.
            for visitor in read
                .page
                .participants
                .values()
                .filter(|it| it.kind == ParticipantKind::Visitor)
            {
                contents.add_keys(self.cipher.row_keys(&id, &visitor.sealed)?);
            }
            for message in self
                .cipher
                .decrypt_page(&id, &Permitted::for_search_index(read.page.into()))?
            {
                texts(&message).for_each(|text| contents.add_words(text));
                any_in_message(&message, |text| {
                    contents.add_addresses(text);
                    false
                });
            }
        }
        contents.set_messages(end.saturating_sub(first) as u8);
        match block.is_last && block.behind_after.is_none() {
            true => self.add_details(view, id, contents),
            false => Ok(true),
        }
    }

    fn add_details(
        &self,
        view: &dyn StateView,
        id: ConversationId,
        contents: &mut Contents<'_>,
    ) -> ApiResult<bool> {
        let Some((row, head)) = data::conversation(view, &id)?.zip(data::head(view, &id)?) else {
            return Ok(false);
        };
        contents.add_keys(self.cipher.row_keys(&id, &row.sealed)?);
        let rows = Permitted::for_search_index(EncryptedView::new(id, row, head, Vec::new()));
        let naming = self.cipher.decrypt_naming(&rows)?.0.ok().unwrap_or_default();
        of_details(&naming, &Details::default()).for_each(|text| contents.add_addresses(text));
        let mut after = None;
        let mut has_more = DeskOf(id).run(view)?.has_records;
        while has_more {
            let records = record::scan(view, &details_name(&id), after.as_ref(), limits::PAGE_MAX)?;
            after = records.last().map(|(name, _)| name.clone());
            has_more = after.is_some();
            for (name, row) in records {
                contents.add_keys(kids(&row.sealed.refs));
                let name = Permitted::for_search_index(name);
                if let Some(details) = self.context.records().open_permitted::<Details>(&name, row)? {
                    of_details(&Naming::default(), &details.value)
                        .for_each(|text| contents.add_addresses(text));
                }
            }
        }
        Ok(true)
    }

    /// Adds a person's attributes with these ids. Returns false if the person has none in this tenant.
    pub(super) fn add_person(
        &self,
        view: &dyn StateView,
        tenant: Kid,
        owner: Kid,
        ids: &[Vec<u8>],
        contents: &mut Contents<'_>,
    ) -> ApiResult<bool> {
        let mut has_any = false;
        for id in ids {
            let name = Permitted::for_search_index(RecordName::new(Collection::Attribute, owner, id.clone()));
            let Some(row) = record::get(view, &name)?.filter(|row| row.sealed.refs.contains(tenant)) else {
                continue;
            };
            has_any = true;
            contents.add_keys(kids(&row.sealed.refs));
            if let Some(attribute) = self.context.records().open_permitted::<Attribute>(&name, row)? {
                contents.add_value(&attribute.value.value);
            }
        }
        Ok(has_any && !self.is_erased(owner)?)
    }
}
