//! Adds up a group's rows by tenant. Only rows with ciphertext count, so that a tenant can free all that counts.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use eunoe_types::{AttachmentId, ConversationId, Fault, KeyKind, Kid};

use crate::data::attachment::ChunkRow;
use crate::data::query::conversation;
use crate::data::row::{ConversationRow, MessageRow, ParticipantRow};
use crate::invariant::checks::part;
use crate::record::StoredRecord;
use crate::{ScanRange, StateView, table};

/// The tables with ciphertext, in ascending order.
const TABLES: [u8; 5] = [
    table::CONVERSATION,
    table::PARTICIPANT,
    table::MESSAGE,
    table::ATTACHMENT,
    table::RECORD,
];
/// One step reads about this much at most.
const STEP_BYTES: usize = 2 << 20;

/// What a tenant stores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The size of the rows' keys and values.
    pub bytes: u64,
    /// The conversations that are not erased.
    pub conversations: u64,
    /// The messages that have content.
    pub messages: u64,
}

impl AddAssign for Usage {
    fn add_assign(&mut self, more: Self) {
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.conversations = self.conversations.saturating_add(more.conversations);
        self.messages = self.messages.saturating_add(more.messages);
    }
}

/// The sums of some rows.
#[derive(Debug, Default)]
pub struct UsageStep {
    /// By the tenant's key.
    pub tenants: BTreeMap<Kid, Usage>,
    /// The key at which the next step starts. `None` after the last row.
    pub next: Option<Vec<u8>>,
}

/// Adds up at most `rows_max` rows, starting at the key `from`.
pub fn usage(view: &dyn StateView, from: &[u8], rows_max: usize) -> Result<UsageStep, Fault> {
    let mut step = UsageStep::default();
    let mut last = None;
    for table in TABLES.into_iter().filter(|table| Some(table) >= from.first()) {
        let rows = view.scan(&ScanRange {
            from: from.max(&[table]),
            to: &[table + 1],
            backward: false,
            rows_max,
            bytes_max: STEP_BYTES,
        })?;
        for (key, value) in &rows {
            if has_ciphertext(table, key, value)?
                && let Some(tenant) = tenant_of(view, table, key, value, &mut last)?
            {
                *step.tenants.entry(tenant).or_default() += Usage {
                    bytes: (key.len() + value.len()) as u64,
                    conversations: (table == table::CONVERSATION).into(),
                    messages: (table == table::MESSAGE).into(),
                };
            }
        }
        if let Some((key, _)) = rows.last() {
            step.next = Some([key, &[0][..]].concat());
            break;
        }
    }
    Ok(step)
}

fn has_ciphertext(table: u8, key: &[u8], value: &[u8]) -> Result<bool, Fault> {
    let is_chunk = key.len() > 1 + size_of::<ConversationId>() + size_of::<AttachmentId>();
    Ok(match table {
        table::CONVERSATION => !ConversationRow::decode(value)?.sealed.is_empty(),
        table::PARTICIPANT => !ParticipantRow::decode(value)?.sealed.is_empty(),
        table::MESSAGE => {
            let sections = MessageRow::decode(value)?.sections;
            sections.iter().any(|section| !section.envelope.is_empty())
        }
        table::ATTACHMENT => is_chunk && !ChunkRow::decode(value)?.envelope.is_empty(),
        _ => true,
    })
}

/// `last` remembers the tenant of the previous row's conversation.
fn tenant_of(
    view: &dyn StateView,
    table: u8,
    key: &[u8],
    value: &[u8],
    last: &mut Option<(ConversationId, Kid)>,
) -> Result<Option<Kid>, Fault> {
    if table == table::RECORD {
        let refs = StoredRecord::decode(value)?.sealed.refs;
        let tenant = refs.as_slice().iter().find(|key| key.kind == KeyKind::Tenant);
        return Ok(tenant.map(|key| key.kid));
    }
    let id = ConversationId(part(key, 0)?);
    if last.is_none_or(|(known, _)| known != id) {
        *last = conversation(view, &id)?.map(|row| (id, row.tenant));
    }
    Ok(last.map(|(_, tenant)| tenant))
}
