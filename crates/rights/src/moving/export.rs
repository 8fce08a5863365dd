//! Exports one part of a stopped tenant, stage by stage. In the target, the same code counts what has arrived.

use bytes::Bytes;
use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::rows::Rows;
use eunoe_chat::gate::permit::Refusal;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::moving::arrival::fixed;
use eunoe_chat::moving::departure::{Departure, Progress, Sink as _, id_bytes};
use eunoe_chat::page_token::invalid_token;
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Move;
use eunoe_proto::rights::move_item::Item;
use eunoe_proto::rights::{
    ExportMoveRequest, ExportMoveResponse, MoveHeader, MovePart, MovedHashKeys, MovedHold, MovedRetention,
};
use eunoe_types::{ConversationId, KeyKind, Kid, Retry, TenantId, TimeMs, limits};

use super::cursor::{Cursor, Place};
use super::page::Page;
use super::walk::{Entry, KeyWalk};
use super::{MoveService, part_of, records};

/// What an export sends next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Retentions,
    Keys(Visit),
    Holds,
    Records(Collection),
}

/// What a stage sends for each key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Visit {
    /// The keys of people and of days.
    People,
    /// Those of purposes, and of the conversations that have ended with their purposes.
    BeforeStatuses,
    /// Those of the other conversations. The target tells the two kinds apart by whether the key is older than the status.
    AfterStatuses,
    Ties,
    Conversations,
}

/// Returns the stages of a part. Each refers only to what earlier ones have sent.
fn stages(part: MovePart) -> Vec<Stage> {
    let is_later = |it: &Collection| *it != Collection::Status && records::part(*it) == Some(part);
    let records = Collection::ALL
        .iter()
        .copied()
        .filter(is_later)
        .map(Stage::Records);
    let first: &[Stage] = match part {
        MovePart::Rights => &[
            Stage::Retentions,
            Stage::Keys(Visit::People),
            Stage::Keys(Visit::BeforeStatuses),
            Stage::Records(Collection::Status),
            Stage::Keys(Visit::AfterStatuses),
            Stage::Holds,
            Stage::Keys(Visit::Ties),
        ],
        MovePart::Content | MovePart::Unspecified => &[Stage::Keys(Visit::Conversations)],
    };
    first.iter().copied().chain(records).collect()
}

/// One call of an export.
pub(super) struct Export<'a> {
    pub(super) service: &'a MoveService,
    pub(super) name: &'a TenantId,
    pub(super) tenant: Kid,
    pub(super) log_size: u64,
    pub(super) counts_only: bool,
    pub(super) page: Page,
    /// The people whose content it has come to.
    people: Vec<Kid>,
}

fn not_moving() -> ApiError {
    ApiError::precondition(
        "NOT_MOVING",
        "the tenant is not in this move; a DPO starts one, and both parts must then be exported",
    )
}

impl MoveService {
    /// Returns a page of the caller's part.
    #[boxed]
    pub async fn export_move(
        &self,
        name: &TenantId,
        request: ExportMoveRequest,
        caller: &Caller,
    ) -> ApiResult<ExportMoveResponse> {
        let part = part_of(caller)?;
        let given = (!request.page_token.is_empty()).then(|| Cursor::decode(&request.page_token));
        let given = given.transpose()?;
        let tenant = self.context.start_call_despite_move(name).await?;
        let state = self.state(tenant)?.ok_or_else(not_moving)?.value;
        if state.is_target && !request.counts_only {
            return Err(Refusal::Moving.into());
        }
        self.context.barrier_of_all().await?;
        let cursor = self.position(tenant, &state, given)?;
        let mut export = Export {
            service: self,
            name,
            tenant,
            log_size: cursor.log_size,
            counts_only: request.counts_only,
            page: Page::default(),
            people: Vec::new(),
        };
        let next = Box::pin(export.fill(&stages(part), cursor)).await?;
        // What a fence has hidden meanwhile would count as erased.
        self.context.keys.barrier().await?;
        self.state(tenant)?
            .filter(|it| it.value.id == state.id)
            .ok_or_else(not_moving)?;
        let mut response = ExportMoveResponse {
            counts: export.page.counts,
            next_page_token: next.map(|it| it.encode()).unwrap_or_default(),
            ..ExportMoveResponse::default()
        };
        if !request.counts_only {
            if let Some(visit) = self.ledger.visit(name, caller, Object::Export, "").await? {
                self.ledger.note_reads(&visit, export.people, &[]);
            }
            response.header = Some(self.header(name, part, &state).await?);
            response.items = export.page.items;
        }
        Ok(response)
    }

    /// Checks a page token, or returns the position of the first page.
    fn position(&self, tenant: Kid, state: &Move, given: Option<Cursor>) -> ApiResult<Cursor> {
        let wait_ms = self.wait_ms(state);
        if wait_ms > 0 {
            let message =
                "calls from before the start of the move may still change the tenant; wait up to a minute";
            return Err(ApiError {
                retry: Retry::AfterMs(wait_ms),
                ..ApiError::unavailable("MOVE_NOT_READY", message)
            });
        }
        if !state.is_target && (given.is_none() || self.gate.awaits_confirmation(tenant)?) {
            self.require_settled(tenant)?;
        }
        match given {
            Some(cursor) if cursor.move_id == state.id[..] => Ok(cursor),
            Some(_) => Err(not_moving()),
            None => Ok(Cursor {
                move_id: fixed(&state.id)?,
                log_size: self.context.groups.control().with_view(control::event_count)??,
                stage: 0,
                place: Place::Start,
            }),
        }
    }

    async fn header(&self, name: &TenantId, part: MovePart, state: &Move) -> ApiResult<MoveHeader> {
        let tenant = self.context.tenant_despite_move(name).await?.departing();
        let hash_keys = (part == MovePart::Rights).then(|| MovedHashKeys {
            lookup: Bytes::copy_from_slice(tenant.lookup.expose()),
            locator: Bytes::copy_from_slice(tenant.names.locator.expose()),
            first_name: tenant.names.tenant.to_string(),
            first_mask: id_bytes(tenant.names.mask.0),
        });
        Ok(MoveHeader {
            move_id: state.id.clone(),
            part: part.into(),
            tenant_key: id_bytes(tenant.kid.0),
            start_time: Some(timestamp(TimeMs(state.start_ms))),
            hash_keys,
        })
    }
}

impl Export<'_> {
    /// Fills the page, and returns where the next one starts.
    async fn fill(&mut self, stages: &[Stage], mut cursor: Cursor) -> ApiResult<Option<Cursor>> {
        if usize::from(cursor.stage) >= stages.len() {
            return Err(invalid_token());
        }
        while let Some(stage) = stages.get(usize::from(cursor.stage)) {
            if self.page.is_full() {
                return Ok(Some(cursor));
            }
            let rest = match (*stage, std::mem::replace(&mut cursor.place, Place::Start)) {
                (Stage::Retentions, _) => self.retentions().map(|()| None)?,
                (Stage::Holds, place) => self.holds(&place)?,
                (Stage::Keys(visit), place) => self.keys(visit, place).await?,
                (Stage::Records(collection), place) => self.records(collection, place).await?,
            };
            match rest {
                Some(place) => cursor.place = place,
                None => cursor.stage += 1,
            }
        }
        Ok(None)
    }

    fn retentions(&mut self) -> ApiResult<()> {
        let groups = &self.service.context.groups;
        let now = groups.clock().date_or_own();
        let classes = groups
            .control()
            .with_view(|view| control::retentions(view, &self.tenant))??;
        for (class, _, rule) in classes.into_iter().filter(|(_, version, _)| *version > 0) {
            let mut periods = vec![rule.periods_at(now), rule.periods];
            periods.dedup();
            for period in periods {
                self.page.push(Item::Retention(MovedRetention {
                    number: class.0.into(),
                    name: rule.name.clone(),
                    message_days: period.message_days,
                    closed_days: period.closed_days,
                }));
            }
            self.page.add("retention_rules", 1);
        }
        Ok(())
    }

    /// Holds are ordered by id, and a place names the last one like the record of its texts.
    fn holds(&mut self, place: &Place) -> ApiResult<Option<Place>> {
        let control = self.service.context.groups.control();
        let mut holds = control.with_view(|view| control::holds(view, Some(&self.tenant)))??;
        holds.retain(|(_, _, row)| !row.is_released);
        if let Place::AfterRecord(last) = place {
            holds.retain(|(_, id, _)| id.0[..] > last.id[..]);
        }
        for (_, id, row) in holds {
            self.page.push(Item::Hold(MovedHold {
                id: id_bytes(id.0),
                target: id_bytes(row.target.0),
                ground: row.ground.into(),
                review_ms: row.review.0,
                placed_ms: row.placed.0,
            }));
            if self.page.is_full() {
                let last = RecordName::new(Collection::HoldText, row.target, id.0);
                return Ok(Some(Place::AfterRecord(last)));
            }
        }
        Ok(None)
    }

    async fn keys(&mut self, visit: Visit, place: Place) -> ApiResult<Option<Place>> {
        let start = match place {
            Place::AtKey(position, progress) => Some((position, progress)),
            Place::Start | Place::AfterRecord(_) => None,
        };
        let groups = &self.service.context.groups;
        let mut walk = KeyWalk::from(
            groups,
            self.tenant,
            start.map(|(position, _)| position),
            self.log_size,
        );
        while let Some(entry) = walk.next()? {
            let mut progress = match start {
                Some((position, progress)) if position == entry.position => progress,
                Some(_) | None => Progress::default(),
            };
            if self.page.is_full() || !self.visit(visit, &entry, &mut progress).await? {
                return Ok(Some(Place::AtKey(entry.position, progress)));
            }
            self.page.scanned += 1;
            tokio::task::coop::consume_budget().await;
        }
        Ok(None)
    }

    /// Sends the items of one key. Returns whether it has sent all.
    async fn visit(&mut self, visit: Visit, entry: &Entry, progress: &mut Progress) -> ApiResult<bool> {
        match visit {
            Visit::People | Visit::BeforeStatuses | Visit::AfterStatuses => {
                self.send_key(visit, entry).await?
            }
            Visit::Ties => self.send_ties(entry.kid())?,
            Visit::Conversations if entry.is(KeyKind::Conv) => {
                let id = Permitted::for_move(ConversationId(entry.kid().0));
                if let Some(conversation) = Departure::of(&self.service.cipher, &id).await? {
                    return conversation.send(progress, &mut self.page).await;
                }
            }
            Visit::Conversations if entry.is(KeyKind::Subject) && entry.person().is_none() => {
                self.people.push(entry.kid());
            }
            Visit::Conversations => {}
        }
        Ok(true)
    }

    async fn records(&mut self, collection: Collection, place: Place) -> ApiResult<Option<Place>> {
        let mut rows = Rows::new(self.tenant, collection);
        rows.after = match place {
            Place::AfterRecord(name) if name.collection == collection => Some(name),
            Place::Start => None,
            Place::AfterRecord(_) | Place::AtKey(..) => return Err(invalid_token()),
        };
        while let Some(batch) = rows.next(&self.service.context.groups).await? {
            let is_last_own = batch.last().map(|(name, _)| name) == rows.after.as_ref();
            for (name, row) in batch {
                self.send_record(&name, &row.sealed)?;
                if self.page.is_full() {
                    return Ok(Some(Place::AfterRecord(name)));
                }
            }
            self.page.scanned += std::mem::take(&mut rows.scanned);
            if let Some(last) = rows.after.clone().filter(|_| self.page.is_full()) {
                let last = if is_last_own { last } else { past_owner(last) };
                return Ok(Some(Place::AfterRecord(last)));
            }
        }
        Ok(None)
    }
}

/// Returns a name after all records of another tenant's owner, so that a token has none of their ids. An id that selects
/// the shard stays, and is a keyed hash.
fn past_owner(name: RecordName) -> RecordName {
    let past = RecordName::new(
        name.collection,
        name.owner,
        [u8::MAX; limits::RECORD_ID_BYTES_MAX],
    );
    if past.shard() == name.shard() { past } else { name }
}
