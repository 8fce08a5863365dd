//! How the records of each collection move. A new collection does not compile until it has a row here.

mod arriving;
mod departing;
mod translations;

use eunoe_chat::inventory::{Duty, Value};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::Collection;
use eunoe_proto::rights::MovePart;

pub(super) use arriving::Arriving;

/// A collection that moves.
pub(super) struct Kind {
    /// What its records are counted as.
    pub(super) name: &'static str,
    pub(super) part: MovePart,
    /// Checks an arriving record, and translates the ids in it.
    pub(super) translate: fn(&mut Arriving<'_, '_>) -> ApiResult<()>,
}

fn kind(collection: Collection) -> Duty<Kind> {
    use Collection as C;
    use translations as to;

    // The inventory decides for a personal value. The rest is rules and bookkeeping, which a DPO moves.
    let value = Value::of_records(collection).or((collection == C::Details).then_some(Value::Label));
    let part = match value.map(|it| it.duties().moves) {
        Some(Duty::No(reason)) => return Duty::No(reason),
        Some(Duty::By(part)) => part,
        None => MovePart::Rights,
    };
    let moves = |name, translate| {
        Duty::By(Kind {
            name,
            part,
            translate,
        })
    };
    match collection {
        C::Settings => moves("settings", to::settings),
        C::Policy => moves("policy_versions", to::policy),
        C::Status => moves("statuses", to::status),
        C::Job => moves("jobs", to::job),
        C::Case => moves("cases", to::case),
        C::Deadline => moves("open_cases", to::deadline),
        C::CaseText => moves("case_texts", to::case_text),
        C::HoldText => moves("hold_texts", to::hold_text),
        C::Outbox => moves("notifications", to::notification),
        C::Update => moves("pending_updates", to::notification),
        C::Breach => moves("breaches", to::breach),
        C::BreachDeadline => moves("unreported_breaches", to::deadline),
        C::Document => moves("documents", to::document),
        C::FormerReference => moves("former_references", to::former_reference),
        C::Decision => moves("decisions", to::decision),
        C::NoticeShown => moves("notices_shown", to::notice_shown),
        C::Attribute => moves("attributes", to::attribute),
        C::AutomatedDecision => moves("automated_decisions", to::automated_decision),
        C::Restriction => moves("lifted_restrictions", to::restriction),
        C::ImportedLine => moves("imported_lines", to::imported_line),
        C::Access => moves("ledger_entries", to::access),
        C::Reference => moves("references", to::reference),
        C::Details => moves("details", to::details),
        C::ReadMarker => moves("read_markers", to::read_marker),
        C::Unused => moves("unused_marks", to::unused),
        C::ErasureNote | C::Deliveries => Duty::No("they belong to the source's receipts"),
        C::Journal => Duty::No("it repairs the source's backups"),
        C::ReaderProfile => Duty::No("each node learns its own"),
        C::TenantName | C::Usage | C::Move => Duty::No("each cluster has its own"),
    }
}

/// Returns the collection with a number, if it moves.
pub(super) fn moved(number: u32) -> Option<(Collection, Kind)> {
    let collection = *Collection::ALL.iter().find(|it| **it as u32 == number)?;
    match kind(collection) {
        Duty::By(kind) => Some((collection, kind)),
        Duty::No(_) => None,
    }
}

/// Returns the part that carries a collection.
pub(super) fn part(collection: Collection) -> Option<MovePart> {
    moved(collection as u32).map(|(_, kind)| kind.part)
}
