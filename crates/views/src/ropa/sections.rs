//! The sections of the record of processing, in the order of GDPR Art. 30(1).

use eunoe_client::accountability_types::{Document, RecordOfProcessing};
use eunoe_client::types::{Purpose, Retention};

use super::picture;
use super::terms::{self, Transfer};
use crate::page::country;
use crate::page::outline::{Block, Outline};
use crate::page::wording::{controller_facts, counted, date, date_or, declared, listed, or_else};
use crate::retention::shortening;

pub(crate) const TITLE: &str = "Record of processing activities";

const SCOPE: &str = "This record covers only the processing that takes place in this Eunoe cluster. The \
    controller must record any other processing separately. Purposes, categories and recipients are as the \
    controller declared them. Articles are those of the General Data Protection Regulation (EU) 2016/679.";

/// Adds the whole record, without the map.
pub(crate) fn record(outline: &mut Outline, record: &RecordOfProcessing) {
    let policy = format!(
        "version {} of {}",
        record.policy_version,
        date_or(record.policy_time, "an unknown date")
    );
    outline.facts([
        ("Generated", date_or(record.time, "not recorded")),
        ("Processing policy", policy),
        ("Account in the cluster", record.tenant.clone()),
        ("Cluster identifier", record.realm.clone()),
    ]);
    outline.heading("Controller and data protection officer: Art. 30(1)(a)");
    outline.facts(controller_facts(record.controller.as_ref()));
    outline.heading("Purposes, data subjects and personal data: Art. 30(1)(b) and (c)");
    for one in &record.purposes {
        purpose(outline, record, one);
    }
    recipients(outline, record);
    transfers(outline, record);
    retention(outline, &record.retentions);
    storage(outline, record);
    outline.heading("Technical security measures: Art. 30(1)(g)");
    let measures = record.measures.iter();
    outline.table(
        &["Measure", "Description"],
        measures.map(|one| [one.title.clone(), one.description.clone()]),
        "None reported.",
    );
    outline.heading("Scope of this record");
    outline.paragraph(SCOPE);
}

/// Adds the data-flow map, in as many pictures as it needs pages.
pub(crate) fn map(outline: &mut Outline, record: &RecordOfProcessing) {
    let sheets = picture::sheets(record).into_iter();
    outline.blocks.extend(sheets.map(Block::Figure));
}

fn purpose(outline: &mut Outline, record: &RecordOfProcessing, purpose: &Purpose) {
    let special = match purpose.special_category_ground.as_str() {
        "" => "none declared".to_owned(),
        ground => format!("Yes, under Art. 9(2)({ground})"),
    };
    let features = [
        (purpose.marketing, "direct marketing"),
        (purpose.tracking, "tracking of visitors before a chat"),
        (purpose.linking, "linking of visitors to known people"),
        (purpose.automated_decisions, "automated decisions (Art. 22)"),
        (
            purpose.restriction_exception,
            "continues under restriction (Art. 18(2))",
        ),
    ];
    let features = features.into_iter().filter(|(is_set, _)| *is_set);
    let features: Vec<String> = features.map(|(_, name)| name.to_owned()).collect();
    let disclosures = record.disclosures.iter();
    let disclosures = disclosures.filter(|one| one.purposes.contains(&purpose.name));
    let transfers = disclosures.filter_map(|one| {
        let recipient = one.recipient.as_ref()?;
        let safeguard = Transfer::to_recipient(one).safeguard()?;
        let country = country::name(&recipient.country);
        Some(format!("{}, {country}: {safeguard}", recipient.name))
    });
    outline.subheading(&format!("Purpose: {}", purpose.name));
    outline.facts([
        ("Description", declared(&purpose.description)),
        ("Legal basis", terms::legal_basis(purpose.basis()).to_owned()),
        (
            "Categories of data subjects",
            declared(&purpose.subject_categories.join(", ")),
        ),
        (
            "Categories of personal data",
            declared(&purpose.categories.join(", ")),
        ),
        ("Special categories of data", special),
        ("Attributes stored", listed(&purpose.attributes)),
        ("Particular processing", listed(&features)),
        ("Recipients", listed(&purpose.recipients)),
        (
            "Third-country recipients",
            transfers.collect::<Vec<_>>().join("\n"),
        ),
        ("Retention", purpose_retention(record, purpose)),
    ]);
}

fn purpose_retention(record: &RecordOfProcessing, purpose: &Purpose) -> String {
    let conversations = "Conversations: the retention class of each, see Art. 30(1)(f) below";
    if purpose.attributes.is_empty() {
        return conversations.to_owned();
    }
    let class = or_else(&purpose.retention_class, "default");
    let rule = record
        .retentions
        .iter()
        .find(|rule| rule.retention_class == class);
    let period = rule.map(|rule| format!(", {}", days(rule.message_days)));
    format!(
        "Attributes: retention class \"{class}\"{}\n{conversations}",
        period.unwrap_or_default()
    )
}

fn days(count: u32) -> String {
    counted(count.into(), "day", "days")
}

/// Cites a document by its title and its period.
fn citation(document: &Document) -> String {
    let since = document.issue_time.map(|time| format!("\nfrom {}", date(time)));
    let until = document.expire_time.map(|time| format!("\nuntil {}", date(time)));
    let since = since.unwrap_or_default();
    let until = until.unwrap_or_default();
    format!("{}{since}{until}", document.title)
}

fn recipients(outline: &mut Outline, record: &RecordOfProcessing) {
    outline.heading("Recipients: Art. 30(1)(d)");
    let rows = record.disclosures.iter().map(|disclosure| {
        let recipient = disclosure.recipient.clone().unwrap_or_default();
        let agreement = match (&disclosure.agreement, recipient.processor) {
            (Some(agreement), _) => citation(agreement),
            (None, true) => "Processor, no valid agreement recorded".to_owned(),
            (None, false) => "Not declared as a processor".to_owned(),
        };
        [
            format!("{}\n{}", recipient.name, recipient.description),
            country::name(&recipient.country),
            listed(&disclosure.purposes),
            agreement,
        ]
    });
    let columns = &["Recipient", "Country", "Purposes", "Processor agreement"];
    outline.table(columns, rows, "No recipients are declared.");
    outline.subheading("Other processors");
    let processors = record.other_processors.iter();
    outline.table(
        &["Processor", "Processor agreement"],
        processors.map(|one| [declared(&one.party), citation(one)]),
        "None recorded.",
    );
}

fn transfers(outline: &mut Outline, record: &RecordOfProcessing) {
    outline.heading("Transfers to third countries: Art. 30(1)(e)");
    let recipients = record.disclosures.iter().filter_map(|one| {
        let recipient = one.recipient.as_ref()?;
        let safeguard = Transfer::to_recipient(one).safeguard()?;
        let document = one.instrument.as_ref().map(citation).unwrap_or_default();
        Some([
            format!("Recipient: {}", recipient.name),
            country::name(&recipient.country),
            safeguard.to_owned(),
            document,
        ])
    });
    let readers = record.readers.iter().filter_map(|group| {
        let safeguard = Transfer::to_readers(group).safeguard()?;
        Some([
            format!("Readers: {}", terms::readers(&group.role)),
            country::name(&group.country),
            safeguard.to_owned(),
            "none in this record".to_owned(),
        ])
    });
    let abroad = record
        .locations
        .iter()
        .filter(|one| !country::is_in_eea(&one.country));
    let locations = abroad.map(|one| {
        [
            format!("{}: {}", terms::stored(one), one.site),
            country::name(&one.country),
            format!(
                "Storage is limited to: {}",
                terms::placement(&record.placement_policy)
            ),
            "none in this record".to_owned(),
        ]
    });
    outline.table(
        &["Transfer to", "Country", "Safeguard", "Document"],
        recipients.chain(readers).chain(locations),
        "No recipient, reader or storage location is declared to be outside the European Economic Area.",
    );
}

fn retention(outline: &mut Outline, rules: &[Retention]) {
    outline.heading("Time limits for erasure: Art. 30(1)(f)");
    let rows = rules.iter().map(|rule| {
        let closed = match rule.closed_days {
            None => "Kept, without their expired messages".to_owned(),
            Some(0) => "Erased on closing".to_owned(),
            Some(count) => format!("Erased {} after closing", days(count)),
        };
        [
            rule.retention_class.clone(),
            format!("Kept for {} after the day of writing", days(rule.message_days)),
            closed,
            shortening(rule).unwrap_or_else(|| date_or(rule.in_force_time, "the start (built-in rule)")),
        ]
    });
    let columns = &[
        "Retention class",
        "Messages",
        "Closed conversations",
        "In full effect from",
    ];
    outline.table(columns, rows, "None declared.");
    outline.paragraph("Data under a legal hold is kept until the hold is released (Art. 17(3)).");
}

fn storage(outline: &mut Outline, record: &RecordOfProcessing) {
    outline.heading("Storage locations");
    let area = terms::placement(&record.placement_policy);
    outline.paragraph(&format!("Area in which servers may be located: {area}."));
    let locations = record.locations.iter().map(|one| {
        let nodes: Vec<String> = one.node_ids.iter().map(u64::to_string).collect();
        [
            one.site.clone(),
            country::name(&one.country),
            terms::stored(one),
            listed(&nodes),
        ]
    });
    let columns = &["Site", "Country", "What is stored", "Server numbers"];
    outline.table(columns, locations, "None reported.");
    outline.heading("Readers in the last 30 days");
    let readers = record.readers.iter().map(|group| {
        [
            terms::readers(&group.role),
            country::name(&group.country),
            group.readers.to_string(),
        ]
    });
    outline.table(
        &["Readers", "Declared country", "Number"],
        readers,
        "None recorded.",
    );
    outline.paragraph(
        "People who read only their own data are not included. Credentials of one role that name no person \
         count as one reader.",
    );
}
