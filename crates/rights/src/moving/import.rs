//! Stores the items of one call in the target. Everything can be stored again, so a failed import is simply repeated.

use std::collections::BTreeMap;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::moving::arrival::{Arrival, any_time, bad_item, byte, fixed, require};
use eunoe_chat::moving::intake::Intake;
use eunoe_chat::records::propose;
use eunoe_chat::retention_rules::NewRetention;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, HoldRow, RightsAction, WriteRecords};
use eunoe_core::record::{Collection, Expected};
use eunoe_crypto::KidMask;
use eunoe_keyring::ArrivingKey;
use eunoe_proto::rights::move_item::Item;
use eunoe_proto::rights::{
    ImportMoveRequest, ImportMoveResponse, MovePart, MovedHold, MovedKey, MovedRecord, MovedRetention,
    MovedTies,
};
use eunoe_types::{HoldId, KeyKind, Kid, RetentionPeriods, TenantId, limits};
use prost::Message as _;

use super::records::{self, Arriving};
use super::target::{Arrived, Header};
use super::{MoveService, keys};

/// The size of records at which a command is proposed. The largest record still fits.
const BATCH_BYTES: usize = limits::COMMAND_BYTES_MAX / 4;
/// The size of the largest record, which is a policy.
const RECORD_BYTES_MAX: usize = limits::COMMAND_BYTES_MAX - 4 * 1024;

/// One call of an import. It collects consecutive items of one kind.
struct Import<'a> {
    service: &'a MoveService,
    name: &'a TenantId,
    tenant: Kid,
    intake: Intake<'a>,
    keys: Vec<ArrivingKey>,
    batch: WriteRecords,
    batch_bytes: usize,
    /// By hold, and by whether it holds them as people.
    pins: BTreeMap<(HoldId, bool), Vec<Kid>>,
}

impl MoveService {
    /// Stores items of the caller's part.
    #[boxed]
    pub async fn import_move(
        &self,
        name: &TenantId,
        request: ImportMoveRequest,
        caller: &Caller,
    ) -> ApiResult<ImportMoveResponse> {
        let bytes = request.encoded_len();
        let header = Header::parse(request.header, caller)?;
        if request.items.len() > limits::PAGE_MAX {
            return Err(ApiError::invalid("items", "must be at most 1,000"));
        }
        let items: Option<Vec<Item>> = request.items.into_iter().map(|it| it.item).collect();
        let items =
            items.ok_or_else(|| bad_item("one is unknown; upgrade this cluster to the source's release"))?;
        let Arrived { tenant, state } = Box::pin(self.arrive(name, &header)).await?;
        let arrival = Arrival::new(&self.context.groups, tenant, header.source_key);
        let response = ImportMoveResponse {
            finished: state.is_none(),
            id_mask: match arrival.mask == KidMask::default() {
                true => String::new(),
                false => hex::encode(arrival.mask.0),
            },
        };
        if response.finished {
            return Ok(response);
        }
        self.gate.admit(tenant, Growth::Anywhere(bytes))?;
        let mut import = Import {
            service: self,
            name,
            tenant,
            intake: Intake::new(&self.cipher, arrival),
            keys: Vec::new(),
            batch: WriteRecords::default(),
            batch_bytes: 0,
            pins: BTreeMap::new(),
        };
        match header.part == MovePart::Rights {
            true => Box::pin(import.rights(items)).await?,
            false => Box::pin(import.content(items)).await?,
        }
        Ok(response)
    }
}

fn other_part() -> ApiError {
    bad_item("one belongs to the other part")
}

impl Import<'_> {
    async fn rights(&mut self, items: Vec<Item>) -> ApiResult<()> {
        let mut previous = None;
        for item in items {
            let kind = std::mem::discriminant(&item);
            if previous.replace(kind) != Some(kind) {
                self.flush().await?;
            }
            match item {
                Item::Retention(rule) => self.retention(rule).await?,
                Item::Key(key) => self.key(&key).await?,
                Item::Hold(hold) => self.hold(&hold).await?,
                Item::Ties(ties) => self.ties(&ties).await?,
                Item::Record(record) => self.record(MovePart::Rights, record).await?,
                Item::Conversation(_) | Item::Chunk(_) | Item::Message(_) | Item::Closing(_) => {
                    return Err(other_part());
                }
            }
        }
        self.flush().await
    }

    /// Creates all conversations first, and closes them last, so that the operations between those need not wait.
    async fn content(&mut self, items: Vec<Item>) -> ApiResult<()> {
        let mut rest = Vec::new();
        for item in items {
            if let Item::Conversation(conversation) = item {
                self.intake.conversation(conversation).await?;
            } else {
                rest.push(item);
            }
        }
        self.intake.flush().await?;
        self.service.context.barrier_of_all().await?;
        let mut closings = Vec::new();
        for item in rest {
            match item {
                Item::Chunk(chunk) => self.intake.chunk(chunk).await?,
                Item::Message(message) => self.intake.message(message).await?,
                Item::Record(record) => self.record(MovePart::Content, record).await?,
                Item::Closing(closing) => closings.push(closing),
                Item::Retention(_) | Item::Key(_) | Item::Hold(_) | Item::Ties(_) | Item::Conversation(_) => {
                    return Err(other_part());
                }
            }
        }
        self.intake.flush().await?;
        for closing in closings {
            self.intake.closing(closing).await?;
        }
        self.intake.flush().await
    }

    async fn retention(&self, rule: MovedRetention) -> ApiResult<()> {
        let periods = RetentionPeriods {
            message_days: rule.message_days,
            closed_days: rule.closed_days,
        };
        let control = self.service.context.groups.control();
        let classes = control.with_view(|view| control::retentions(view, &self.tenant))??;
        // Conversations and days name a class by its number, and a new class gets the next one.
        let known = classes.iter().position(|(_, _, row)| row.name == rule.name);
        let is_valid = known.unwrap_or(classes.len()) == rule.number as usize
            && (1..=limits::RETENTION_CLASS_BYTES_MAX).contains(&rule.name.len())
            && periods.are_allowed();
        require(is_valid, "a retention rule is invalid, or out of order")?;
        let new = NewRetention {
            name: rule.name,
            periods,
            after: None,
        };
        self.service.retention.put_rule(self.tenant, new).await.map(drop)
    }

    async fn key(&mut self, moved: &MovedKey) -> ApiResult<()> {
        if !moved.person.is_empty() {
            let person = self.intake.arrival.id(&moved.person)?;
            if self.intake.arrival.state(person)?.is_none() {
                self.flush().await?;
            }
        }
        self.keys.push(keys::arriving(&mut self.intake.arrival, moved)?);
        Ok(())
    }

    fn hold_id(&self, id: &[u8]) -> ApiResult<HoldId> {
        Ok(HoldId(self.intake.arrival.mask.apply(fixed(id)?)))
    }

    async fn hold(&mut self, moved: &MovedHold) -> ApiResult<()> {
        let groups = &self.service.context.groups;
        let id = self.hold_id(&moved.id)?;
        // Pins are listed by the id alone, so releasing this hold would release another tenant's pins.
        let all = groups.control().with_view(|view| control::holds(view, None))??;
        let is_taken = all
            .iter()
            .any(|(tenant, other, _)| *other == id && *tenant != self.tenant);
        require(!is_taken, "an id is taken in this cluster")?;
        let hold = HoldRow {
            target: self.intake.arrival.key(&moved.target)?.0,
            ground: byte(moved.ground)?,
            review: any_time(moved.review_ms)?,
            placed: any_time(moved.placed_ms)?,
            is_released: false,
        };
        let writes = Vec::new();
        propose(groups, self.tenant, RightsAction::PlaceHold { id, hold, writes }).await
    }

    async fn ties(&mut self, moved: &MovedTies) -> ApiResult<()> {
        let (kid, _) = self.intake.arrival.key(&moved.key)?;
        require(kid != self.tenant, "a tenant has no ties")?;
        for adopter in &moved.adopters {
            let adopter = self.intake.arrival.key_of(KeyKind::Subject, adopter)?;
            if self.batch.adoptions.len() == limits::PIN_KEYS_MAX {
                self.flush().await?;
            }
            self.batch.adoptions.push((adopter, kid));
        }
        for (holds, is_person) in [(&moved.holds, false), (&moved.holds_of_person, true)] {
            require(holds.len() <= limits::HOLDS_MAX, "a key has too many holds")?;
            for id in holds {
                let id = self.hold_id(id)?;
                self.pins.entry((id, is_person)).or_default().push(kid);
            }
        }
        Ok(())
    }

    async fn record(&mut self, part: MovePart, moved: MovedRecord) -> ApiResult<()> {
        let known = records::moved(moved.collection).filter(|(_, kind)| kind.part == part);
        let (collection, kind) = known.ok_or_else(other_part)?;
        let bytes = moved.value.len();
        require(bytes <= RECORD_BYTES_MAX, "a record is too large")?;
        if self.batch.writes.len() == limits::RECORD_WRITES_MAX || self.batch_bytes + bytes > BATCH_BYTES {
            self.flush().await?;
        }
        let mut record = Arriving::new(
            self.service,
            self.name,
            &mut self.intake.arrival,
            collection,
            moved,
        )?;
        (kind.translate)(&mut record)?;
        let records = self.service.context.records();
        // A status marks which conversation keys are older than it, so a repeated import must not write it again.
        let is_once = collection == Collection::Status;
        if is_once && !records.rows(&record.name, None, 1)?.is_empty() {
            return Ok(());
        }
        let expected = if is_once { Expected::Absent } else { Expected::Any };
        let write = records.put_encoded(record.name, &record.keys, expected, &record.value)?;
        self.batch.logged.extend(record.logged);
        if !collection.is_control() {
            let is_of_desk = [Collection::Details, Collection::ReadMarker].contains(&collection);
            return self.intake.record(write, is_of_desk).await;
        }
        self.batch.writes.push(write);
        self.batch_bytes += bytes;
        Ok(())
    }

    /// Stores what has been collected.
    async fn flush(&mut self) -> ApiResult<()> {
        let context = &self.service.context;
        let keys = std::mem::take(&mut self.keys);
        context.keys.create_arriving_keys(self.name, &keys).await?;
        let batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        if batch != WriteRecords::default() {
            propose(&context.groups, self.tenant, RightsAction::Write(batch)).await?;
        }
        for ((id, are_people), pinned) in std::mem::take(&mut self.pins) {
            for keys in pinned.chunks(limits::PIN_KEYS_MAX).map(<[Kid]>::to_vec) {
                propose(
                    &context.groups,
                    self.tenant,
                    RightsAction::Pin { id, are_people, keys },
                )
                .await?;
            }
        }
        self.intake.flush().await
    }
}
