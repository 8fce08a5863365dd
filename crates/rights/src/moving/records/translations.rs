//! Translates each kind of record for the target. A message with ids is taken apart without `..`, so that a new field
//! does not compile until it is translated or named as one that stays the same.

use bytes::Bytes;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::ledger::entry::ID_BYTES as ACCESS_ID_BYTES;
use eunoe_chat::moving::arrival::{any_time, bad_item, require};
use eunoe_chat::moving::departure::id_bytes;
use eunoe_chat::wire::optional_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, Command, RequestErasure};
use eunoe_core::record::RECIPIENT_TAG_BYTES;
use eunoe_crypto::KidMask;
use eunoe_evidence::LoggedStatement as _;
use eunoe_proto::accountability::NotificationKind;
use eunoe_proto::policy::ProcessingPolicy;
use eunoe_proto::record::{
    CaseFacts, CaseSteps, Details, FormerReference, ImportedLine, Job, LedgerEntry, OutboxItem,
    PurposeStatus, ReadMarker, Reference, Settings, Status, StoredBreach, StoredDocument, StoredStep, Unused,
};
use eunoe_proto::rights::{
    Attribute, AutomatedDecision, Case, Hold, NoticeShown, PurposeDecision, Restriction,
};
use eunoe_types::ErasureId;
use eunoe_types::KeyKind::{Conv, Subject, Tenant};
use prost::Message as _;

use super::Arriving;
use crate::accountability::documents::statement;
use crate::notifier::item::{Outbox, position};
use crate::stored::deferred_request;

type Record<'r, 'a, 'b> = &'r mut Arriving<'a, 'b>;

fn times(all: &[u64]) -> ApiResult<()> {
    all.iter().try_for_each(|ms| any_time(*ms).map(drop))
}

fn check_policy(policy: &ProcessingPolicy) -> ApiResult<()> {
    optional_time("items", policy.put_time)?;
    require(policy.version > 0, "a policy has no version")
}

pub(super) fn settings(record: Record) -> ApiResult<()> {
    let mut settings: Settings = record.of(Tenant)?.with_id(&[0])?.decode()?;
    let Settings {
        policy,
        reference_rule: _,
        removed_purposes: _,
        removed_notices: _,
        former_recipients,
        consent_floors: _,
        reinstating,
        reinstating_changes,
    } = &mut settings;
    policy.iter().try_for_each(check_policy)?;
    // No tenant moves while an erasure is being cancelled, so these keys are erased.
    reinstating.clear();
    *reinstating_changes = 0;
    // All keys are older than this, so a former recipient hears of every person who has moved.
    for former in former_recipients {
        record.log_size(&mut former.log_size)?;
    }
    record.set(&settings);
    Ok(())
}

pub(super) fn policy(record: Record) -> ApiResult<()> {
    check_policy(&record.of(Tenant)?.with_id(&[4])?.decode()?)
}

pub(super) fn status(record: Record) -> ApiResult<()> {
    let mut status: Status = record.of(Subject)?.with_id(&[0])?.decode()?;
    let Status {
        purposes,
        restriction: _,
        person,
        visitors,
        erasure_deferred: _,
        review_case_id: _,
        reference: _,
        linked_objections: _,
        linked_review_case_ids: _,
        keeps_address: _,
    } = &mut status;
    record.optional_key(person)?;
    record.keys(visitors)?;
    for entry in purposes {
        let PurposeStatus {
            decision: _,
            key,
            retired_keys,
            has_ended: _,
            log_size,
            ended_log_size,
            ended_ms,
            started_ms,
            starts: _,
            is_ended_by_person: _,
            repeated_ms,
        } = entry;
        record.optional_key(key)?;
        record.keys(retired_keys)?;
        record.log_size(log_size)?;
        record.log_size(ended_log_size)?;
        times(&[*ended_ms, *started_ms, *repeated_ms])?;
    }
    record.set(&status);
    Ok(())
}

pub(super) fn job(record: Record) -> ApiResult<()> {
    let mut job: Job = record.of(Tenant)?.decode()?;
    let request = deferred_request(&job).map_err(|_| bad_item("a deferred erasure does not decode"))?;
    let Job {
        erasure,
        urgent: _,
        remove_unheld: _,
        lifted_ms,
        requested_by_person: _,
        reinstatement,
        cleaned_ms,
        is_joined: _,
        covers_newer_key: _,
    } = &mut job;
    require(reinstatement.is_none(), "an erasure is being cancelled")?;
    times(&[*lifted_ms, *cleaned_ms])?;
    if let Some(request) = request {
        require(
            request.target.0[..] == record.name.id,
            "a job has another key's erasure",
        )?;
        *erasure = Command::RequestErasure(deferred_erasure(record, request)?)
            .encode()
            .into();
    }
    record.name.id = record.arrival.key(&record.name.id)?.0.0.to_vec();
    record.set(&job);
    Ok(())
}

fn deferred_erasure(record: Record, mut request: RequestErasure) -> ApiResult<RequestErasure> {
    let RequestErasure {
        id,
        target,
        tenant,
        requester,
        two_people,
        reason: _,
        urgent: _,
        hold_s: _,
        same_name_keys,
        nonce,
        time,
    } = &mut request;
    *id = ErasureId(record.renamed(&id.0)?);
    *tenant = record.arrival.tenant;
    for kid in same_name_keys.iter_mut().chain([&mut *target]) {
        *kid = record.arrival.maybe_erased(&kid.0, false)?;
        require(
            *kid != *tenant && !*two_people,
            "a tenant's erasure is never deferred",
        )?;
    }
    times(&[time.0])?;
    if record.arrival.mask != KidMask::default() {
        // It commits to the old id.
        *nonce = None;
    }
    if !record.party.is_empty() {
        let identity = RequesterIdentity {
            name: std::mem::take(&mut record.party),
            by_token: control::requester(*requester, true) == *requester,
        };
        *requester = record
            .service
            .erasure
            .requester(*target, id, &identity)?
            .unwrap_or_default();
    }
    Ok(request)
}

pub(super) fn case(record: Record) -> ApiResult<()> {
    let mut facts: CaseFacts = record.of(Tenant)?.with_id(&[16])?.decode()?;
    let CaseFacts {
        case,
        subject,
        steps,
        is_shared: _,
    } = &mut facts;
    if let Some(case) = case {
        for time in [
            case.receive_time,
            case.due_time,
            case.extend_time,
            case.close_time,
        ] {
            optional_time("items", time)?;
        }
    }
    record.key(subject)?;
    let mut decoded =
        CaseSteps::decode(&steps[..]).map_err(|_| bad_item("the steps of a case do not decode"))?;
    for StoredStep { step, actor } in &mut decoded.steps {
        record.optional_key(actor)?;
        if let Some(step) = step {
            record.rename_hex(&mut step.erasure_id)?;
        }
    }
    *steps = decoded.encode_to_vec().into();
    record.set(&facts);
    Ok(())
}

pub(super) fn deadline(record: Record) -> ApiResult<()> {
    record.of(Tenant)?.with_id(&[8 + 16])?.is::<()>()
}

pub(super) fn case_text(record: Record) -> ApiResult<()> {
    record.of(Subject)?.with_id(&[16, 17])?.is::<Case>()
}

pub(super) fn hold_text(record: Record) -> ApiResult<()> {
    let mut hold: Hold = record.decode()?;
    record.name.id = record.renamed(&record.name.id)?.to_vec();
    record.rename_hex(&mut hold.conversation_id)?;
    record.set(&hold);
    Ok(())
}

pub(super) fn notification(record: Record) -> ApiResult<()> {
    let lengths = [RECIPIENT_TAG_BYTES + 1 + 16, RECIPIENT_TAG_BYTES + 8 + 16];
    let mut item: OutboxItem = record.of(Tenant)?.with_id(&lengths)?.decode()?;
    let is_erasure = item.kind() == NotificationKind::Erasure;
    let OutboxItem {
        kind: _,
        time_ms,
        people,
        purposes: _,
        conversation,
        seq: _,
        erasure,
        is_erased_elsewhere,
    } = &mut item;
    times(&[*time_ms])?;
    record.keys(people)?;
    record.optional_key(conversation)?;
    if is_erasure || !erasure.is_empty() {
        *erasure = id_bytes(record.renamed(erasure)?);
    }
    *is_erased_elsewhere = is_erasure;
    let outbox = Outbox::new(record.arrival.tenant, &record.party);
    record.name = outbox.name(record.name.collection, position(&record.name));
    record.set(&item);
    Ok(())
}

pub(super) fn breach(record: Record) -> ApiResult<()> {
    let mut stored: StoredBreach = record.of(Tenant)?.with_id(&[16])?.decode()?;
    let StoredBreach {
        breach,
        readers,
        reported: _,
    } = &mut stored;
    if let Some(breach) = breach {
        for time in [
            breach.since_time,
            breach.until_time,
            breach.aware_time,
            breach.due_time,
        ] {
            optional_time("items", time)?;
        }
    }
    record.keys(readers)?;
    record.set(&stored);
    Ok(())
}

pub(super) fn document(record: Record) -> ApiResult<()> {
    let StoredDocument { document, salt } = record.of(Tenant)?.with_id(&[16])?.decode()?;
    let document = document.ok_or_else(|| bad_item("a document is missing"))?;
    record.logged = Some(statement(record.tenant_name, &document, &salt).digest());
    Ok(())
}

pub(super) fn former_reference(record: Record) -> ApiResult<()> {
    record.of(Conv)?.with_id(&[0])?.is::<FormerReference>()
}

pub(super) fn decision(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<PurposeDecision>()
}

pub(super) fn notice_shown(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<NoticeShown>()
}

pub(super) fn attribute(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<Attribute>()
}

pub(super) fn automated_decision(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<AutomatedDecision>()
}

pub(super) fn restriction(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<Restriction>()
}

pub(super) fn imported_line(record: Record) -> ApiResult<()> {
    let ImportedLine { mut conversation } = record.of(Tenant)?.with_id(&[16])?.decode()?;
    record.key(&mut conversation)?;
    record.set(&ImportedLine { conversation });
    Ok(())
}

pub(super) fn access(record: Record) -> ApiResult<()> {
    let mut entry: LedgerEntry = record.with_id(&[ACCESS_ID_BYTES])?.decode()?;
    let LedgerEntry {
        kind: _,
        role: _,
        reader,
        purpose: _,
        country: _,
        conversation,
        recipient: _,
        first_ms,
        last_ms,
        reads,
        stored_for: _,
        change: _,
        open: _,
    } = &mut entry;
    times(&[*first_ms, *last_ms])?;
    require(u32::try_from(*reads).is_ok(), "a number is too large")?;
    if !reader.is_empty() {
        // The reader's key may be newer than the export, so it must not count as erased.
        *reader = id_bytes(record.arrival.id(reader)?.0);
    }
    record.optional_key(conversation)?;
    record.set(&entry);
    Ok(())
}

pub(super) fn reference(record: Record) -> ApiResult<()> {
    record.of(Subject)?.is::<Reference>()
}

/// Its id is empty, or the index of a purpose and the key of that, if it has one.
pub(super) fn details(record: Record) -> ApiResult<()> {
    record.of(Conv)?.with_id(&[0, 1, 1 + 16])?.is::<Details>()?;
    if record.name.id.len() > 1 {
        let mut key = Bytes::from(record.name.id.split_off(1));
        record.key(&mut key)?;
        record.name.id.extend(key);
    }
    Ok(())
}

pub(super) fn read_marker(record: Record) -> ApiResult<()> {
    record.of(Conv)?.with_id(&[4])?.is::<ReadMarker>()
}

pub(super) fn unused(record: Record) -> ApiResult<()> {
    let Unused {
        since_ms,
        activity: _,
    } = record.with_id(&[0])?.decode()?;
    times(&[since_ms])
}
