//! The owner, purpose and end of every kind of record. A new collection does not compile until it is declared here.
//! The cleanup of a purpose and the expiry of visitors act on these declarations.

use eunoe_core::record::Collection;

/// Whose key encrypts a record, so that it ends at the latest with their erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Tenant,
    Person,
    Conversation,
    /// The person, conversation or tenant that it concerns.
    Target,
}

/// Why a record is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// For a purpose of the policy, with which it ends too.
    Declared(NamedBy),
    /// To enforce the policy and people's rights.
    Enforcement,
    /// To show that they were enforced (GDPR Art. 5(2)).
    Evidence,
    /// To run the service.
    Operation,
}

/// Where a record names its declared purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NamedBy {
    /// Its id starts with the name and a zero byte.
    IdPrefix,
    /// Its id is the name.
    Id,
    /// Its id starts with the purpose's index among those of its conversation.
    Index,
    /// Its content is an automated decision.
    Decision,
}

/// What ends a record before its owner's erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// Nothing.
    WithOwner,
    /// The work that it stands for is done.
    WhenDone,
    /// The rule of a retention class.
    Retention,
    /// The policy's `case_days`, if it is set.
    CaseExpiry,
}

/// The declaration of a collection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lifecycle {
    pub(crate) owner: Owner,
    pub(crate) purpose: Purpose,
    #[expect(
        dead_code,
        reason = "a day key or a task enforces it, and a new collection must name which"
    )]
    pub(crate) end: End,
}

/// Returns the declaration of a collection.
pub(crate) fn lifecycle(collection: Collection) -> Lifecycle {
    use Collection as C;
    use Purpose::{Declared, Enforcement, Evidence, Operation};

    let (owner, purpose, end) = match collection {
        C::Settings => (Owner::Tenant, Enforcement, End::WithOwner),
        C::Job | C::Deadline | C::BreachDeadline | C::Outbox | C::Update => {
            (Owner::Tenant, Enforcement, End::WhenDone)
        }
        C::Policy | C::ErasureNote | C::Deliveries | C::Breach | C::Document => {
            (Owner::Tenant, Evidence, End::WithOwner)
        }
        C::Case => (Owner::Tenant, Evidence, End::CaseExpiry),
        C::ImportedLine | C::TenantName | C::Usage | C::Move => (Owner::Tenant, Operation, End::WithOwner),
        C::Status => (Owner::Person, Enforcement, End::WithOwner),
        C::Decision | C::NoticeShown | C::Restriction => (Owner::Person, Evidence, End::WithOwner),
        C::CaseText => (Owner::Person, Evidence, End::CaseExpiry),
        C::Access => (Owner::Person, Evidence, End::Retention),
        C::Attribute => (Owner::Person, Declared(NamedBy::IdPrefix), End::Retention),
        C::Reference => (Owner::Person, Declared(NamedBy::Id), End::Retention),
        C::AutomatedDecision => (Owner::Person, Declared(NamedBy::Decision), End::WithOwner),
        C::Unused => (Owner::Target, Operation, End::WhenDone),
        C::Journal => (Owner::Target, Enforcement, End::WithOwner),
        C::Details => (Owner::Conversation, Declared(NamedBy::Index), End::WithOwner),
        C::ReadMarker | C::FormerReference => (Owner::Conversation, Operation, End::WithOwner),
        C::HoldText => (Owner::Target, Enforcement, End::WhenDone),
        C::ReaderProfile => (Owner::Target, Evidence, End::Retention),
    };
    Lifecycle { owner, purpose, end }
}

/// Returns the collections of an owner, with their declarations.
pub(crate) fn owned_by(owner: Owner) -> impl Iterator<Item = (Collection, Lifecycle)> {
    Collection::ALL
        .iter()
        .map(|it| (*it, lifecycle(*it)))
        .filter(move |(_, it)| it.owner == owner)
}
