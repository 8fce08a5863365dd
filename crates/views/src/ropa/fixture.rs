//! A record for tests, and checks that its names stay text.

use eunoe_client::accountability_types::{
    Disclosure, Document, DocumentKind, Location, Measure, ReaderGroup, RecordOfProcessing, TransferBasis,
};
use eunoe_client::types::{Controller, LegalBasis, Purpose, Recipient, Retention};

/// A formula, markup, a terminal escape, a direction override and characters that XML forbids.
pub(crate) const HOSTILE: &str = "=cmd|'/C calc'!A0 <script>\"&\u{1b}[2J\u{202e}\0\u{ffff}\n=1+1";

pub(crate) fn assert_inert_markup(markup: &str) {
    assert!(markup.contains("=cmd|") && markup.contains("&lt;script&gt;"));
    assert!(!markup.contains("<script"));
    assert!(!markup.contains(['\u{1b}', '\u{202e}', '\0', '\u{ffff}']));
}

pub(crate) fn assert_inert_text(text: &str) {
    assert!(text.contains("=cmd|") && text.contains("<script>"), "{text}");
    assert!(!text.contains(['\u{1b}', '\u{202e}', '\0']), "{text}");
    assert!(!text.lines().any(|line| line.starts_with('=')), "{text}");
}

pub(crate) fn controller(name: &str) -> Controller {
    Controller {
        name: name.to_owned(),
        address: name.to_owned(),
        contact: name.to_owned(),
        dpo: name.to_owned(),
        authority: name.to_owned(),
    }
}

pub(crate) fn document(name: &str) -> Document {
    Document {
        kind: DocumentKind::Scc.into(),
        title: name.to_owned(),
        party: name.to_owned(),
        ..Default::default()
    }
}

/// Recipients are in turn in the EEA, in a third country with an instrument, and in one without.
fn disclosure(name: &str, number: usize) -> Disclosure {
    let (country, basis) = [
        ("IE", TransferBasis::Covered),
        ("US", TransferBasis::Instrument),
        ("IN", TransferBasis::None),
    ][number % 3];
    Disclosure {
        recipient: Some(Recipient {
            name: format!("{name}{number}"),
            description: name.to_owned(),
            country: country.to_owned(),
            processor: true,
        }),
        purposes: vec![format!("{name}{number}")],
        transfer_basis: basis.into(),
        instrument: (basis == TransferBasis::Instrument).then(|| document(name)),
        agreement: Some(document(name)),
    }
}

/// Returns a record with `count` purposes and recipients, in which every text contains `name`.
pub(crate) fn record(name: &str, count: usize) -> RecordOfProcessing {
    let text = || name.to_owned();
    let purpose = |number: usize| Purpose {
        name: format!("{name}{number}"),
        description: text(),
        basis: LegalBasis::LegitimateInterests.into(),
        categories: vec![text()],
        attributes: vec![text()],
        recipients: vec![format!("{name}{number}")],
        retention_class: text(),
        subject_categories: vec![text()],
        ..Default::default()
    };
    RecordOfProcessing {
        tenant: text(),
        controller: Some(controller(name)),
        purposes: (0..count).map(purpose).collect(),
        disclosures: (0..count).map(|number| disclosure(name, number)).collect(),
        retentions: vec![Retention {
            retention_class: text(),
            message_days: 30,
            ..Default::default()
        }],
        measures: vec![Measure {
            title: text(),
            description: text(),
        }],
        locations: vec![Location {
            kind: "node".to_owned(),
            site: text(),
            country: "DE".to_owned(),
            node_ids: vec![1, 2],
        }],
        readers: vec![ReaderGroup {
            role: text(),
            readers: 2,
            ..Default::default()
        }],
        placement_policy: "EU27".to_owned(),
        other_processors: vec![document(name)],
        ..Default::default()
    }
}
