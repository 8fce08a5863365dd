//! Every kind of personal value against every duty (docs/design/rights.md#the-inventory). A new kind does not compile
//! until each cell has a handler or a reason, and a new collection or part until it names its kind. The scripted test
//! `rights::values` checks the cells with a marker.

use Duty::{By, No};
use eunoe_core::record::Collection;
use eunoe_proto::rights::MovePart;

macro_rules! values {
    ($($(#[$doc:meta])* $value:ident = $name:literal,)*) => {
        /// A kind of personal value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Value {
            $($(#[$doc])* $value,)*
        }

        impl Value {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$value),*];

            /// Its name in the API.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)*
                }
            }
        }
    };
}

values! {
    /// A text part of a message.
    Text = "text",
    /// A message that only staff see.
    Note = "note",
    /// The data part in which an SDK stores an agent framework's item.
    AgentItem = "agent_item",
    /// The name and value of an annotation.
    Annotation = "annotation",
    /// Any other data part.
    Data = "data",
    /// The name of an attachment.
    AttachmentName = "attachment_name",
    /// The content of an attachment.
    Attachment = "attachment",
    /// A conversation's title. That of its creation is for all its purposes.
    Title = "title",
    /// A conversation's label.
    Label = "label",
    /// The name and value of a conversation's custom field.
    Field = "field",
    /// The tenant's reference for a conversation.
    ExternalRef = "external_ref",
    /// The tenant's reference for a person.
    Reference = "reference",
    /// How far a participant has read.
    ReadMarker = "read_marker",
    /// That a visitor is a known person.
    Link = "link",
    /// A person's attribute.
    Attribute = "attribute",
    /// An automated decision about a person.
    AutomatedDecision = "automated_decision",
    /// That a person was shown a notice.
    Notice = "notice",
    /// A consent, withdrawal, objection or completion, with its evidence.
    Decision = "decision",
    /// A restriction, also one for a deferred erasure.
    Restriction = "restriction",
    /// A person's request, with its texts.
    Case = "case",
    /// A legal hold, with its texts.
    Hold = "hold",
    /// An entry of the access ledger.
    Access = "access",
    /// That an audit event is about a person, or is an agent's refused call.
    AuditEvent = "audit_event",
}

/// A cell of the inventory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty<Handler> {
    /// How the duty is kept.
    By(Handler),
    /// Why it does not apply.
    No(&'static str),
}

/// Where a purpose with `masking` masks numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mask {
    /// In the whole value.
    Text,
    /// In the strings of a JSON document.
    JsonStrings,
    /// As JSON or else as text, if it is either, whatever its media type says.
    JsonOrText,
}

/// How a DPO's lookup compares the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The scan of conversations finds an address in it.
    Contains,
    /// As a whole. An attribute must be declared as identifying.
    Equals,
}

/// What ends the value, apart from retention. Each includes those below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum End {
    /// The end of the purpose for which it was stored.
    Purpose,
    /// The erasure of its conversation, if it has one.
    Conversation,
    /// The erasure of its person.
    Person,
}

/// Which exports of its person have the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Export {
    /// Also the one that they make with their own token.
    Every,
    /// Those that a platform or a DPO makes.
    ByStaff,
}

/// Why a restore of older data does not bring back a value that was removed or overwritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restore {
    /// The confirmation replays the journal.
    Journal,
    /// The control group stores it, which is restored with the newest keys.
    ControlGroup,
}

/// How `eunoe export` carries the value to an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transfer {
    /// In its conversation's line.
    Line,
}

/// A row of the inventory.
#[derive(Clone, Copy)]
pub struct Duties {
    /// Whether card numbers and IBANs are masked in it.
    pub mask: Duty<Mask>,
    /// Whether a DPO finds its person by it.
    pub lookup: Duty<Lookup>,
    /// Every value ends.
    pub end: End,
    /// Whether its person gets a copy.
    pub export: Duty<Export>,
    /// Whether its loss outlasts a restore.
    pub restore: Duty<Restore>,
    /// Whether the export of conversations has it. That counts the tenant's records that it lacks, and prints the reason.
    pub transfer: Duty<Transfer>,
    /// The part of a tenant's move that carries it. A DPO handles the rights, and must see no content.
    pub moves: Duty<MovePart>,
}

const OPAQUE: &str = "its format is unknown";
const IDENTIFIER: &str = "it must stay equal to the caller's";
const NO_TEXT: &str = "it has no free text";
const EVIDENCE: &str = "it is evidence, and is kept as it was given";
const UNCHANGED: &str = "it is never overwritten";
const OF_SOURCE: &str = "they record calls to the source";
const ONLY_MOVE: &str = "`eunoe move` carries them";

impl Value {
    /// Returns its row.
    #[rustfmt::skip]
    pub fn duties(self) -> Duties {
        use End::{Conversation, Person, Purpose};

        let text = By(Mask::Text);
        let json = By(Mask::JsonStrings);
        let contains = By(Lookup::Contains);
        let equals = By(Lookup::Equals);
        let every = By(Export::Every);
        let by_staff = By(Export::ByStaff);
        let journal = By(Restore::Journal);
        let control = By(Restore::ControlGroup);
        let line = By(Transfer::Line);
        let rights = By(MovePart::Rights);
        let content = By(MovePart::Content);
        let (mask, lookup, end, export, restore, transfer, moves) = match self {
            Self::Text | Self::AttachmentName | Self::Title => (text, contains, Purpose, every, journal, line, content),
            Self::Note | Self::Label | Self::Field => (text, contains, Purpose, by_staff, journal, line, content),
            Self::AgentItem | Self::Annotation => (json, contains, Purpose, every, journal, line, content),
            Self::Data => (By(Mask::JsonOrText), No(OPAQUE), Purpose, every, journal, line, content),
            Self::Attachment => (No(OPAQUE), No(OPAQUE), Purpose, every, journal, line, content),
            Self::ExternalRef => (No(IDENTIFIER), contains, Conversation, every, No(UNCHANGED), line, content),
            Self::Reference => (No(IDENTIFIER), equals, Person, every, No(UNCHANGED), line, rights),
            Self::Link => (No(IDENTIFIER), equals, Person, every, control, line, rights),
            Self::ReadMarker => (
                No(NO_TEXT), No(NO_TEXT), Conversation, every, No("an older one only shows messages as unread"),
                No(ONLY_MOVE), content,
            ),
            Self::Attribute => (
                No("a policy declares it, so a number in it is intended"), equals, Purpose, every, journal,
                No(ONLY_MOVE), content,
            ),
            Self::AutomatedDecision => (
                No(EVIDENCE), No(EVIDENCE), Purpose, every, No(UNCHANGED), No(ONLY_MOVE), content,
            ),
            Self::Notice | Self::Access => (
                No(NO_TEXT), No(NO_TEXT), Person, every, No(UNCHANGED), No(ONLY_MOVE), rights,
            ),
            Self::Decision | Self::Case => (No(EVIDENCE), No(EVIDENCE), Person, every, control, No(ONLY_MOVE), rights),
            Self::Restriction => (No(NO_TEXT), No(NO_TEXT), Person, every, control, No(ONLY_MOVE), rights),
            Self::Hold => (
                No(EVIDENCE), No(EVIDENCE), Person, No("it may reveal a claim or an investigation"), control,
                No(ONLY_MOVE), rights,
            ),
            Self::AuditEvent => (
                No(NO_TEXT), No(NO_TEXT), Person, No("it is a security record of staff, which a DPO lists by person"),
                No(UNCHANGED), No(OF_SOURCE), No(OF_SOURCE),
            ),
        };
        Duties { mask, lookup, end, export, restore, transfer, moves }
    }

    /// Returns the kind of which each record of a collection is one. A status has a link and a restriction.
    pub fn of_records(collection: Collection) -> Option<Self> {
        use Collection as C;

        match collection {
            C::Decision => Some(Self::Decision),
            C::NoticeShown => Some(Self::Notice),
            C::Attribute => Some(Self::Attribute),
            C::AutomatedDecision => Some(Self::AutomatedDecision),
            C::Restriction => Some(Self::Restriction),
            C::CaseText => Some(Self::Case),
            C::HoldText => Some(Self::Hold),
            C::Access => Some(Self::Access),
            C::Reference => Some(Self::Reference),
            C::ReadMarker => Some(Self::ReadMarker),
            // These have several values, or the rest of one that is named above.
            C::Status | C::Details | C::Case | C::ReaderProfile => None,
            // These are the tenant's, or have only ids.
            C::Settings
            | C::Policy
            | C::Job
            | C::Deadline
            | C::ErasureNote
            | C::Outbox
            | C::Deliveries
            | C::Breach
            | C::BreachDeadline
            | C::Document
            | C::Journal
            | C::TenantName
            | C::Usage
            | C::FormerReference
            | C::Move
            | C::ImportedLine
            | C::Update
            | C::Unused => None,
        }
    }
}
