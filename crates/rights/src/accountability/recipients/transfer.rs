//! Decides whether data may be disclosed to a recipient's country (GDPR Chapter V).

use eunoe_core::placement::{Country, is_covered};
use eunoe_proto::accountability::{Document, DocumentKind, TransferBasis};
use eunoe_proto::policy::Recipient;
use eunoe_types::Day;

/// Whether a document of this kind permits transfers.
pub(in crate::accountability) fn is_instrument(kind: DocumentKind) -> bool {
    matches!(
        kind,
        DocumentKind::Scc | DocumentKind::Bcr | DocumentKind::Derogation | DocumentKind::Adequacy
    )
}

/// Whether a disclosure to the country with this code needs no instrument.
pub(in crate::accountability) fn needs_none(code: &str, today: Day) -> bool {
    Country::from_lower_case(&code.to_ascii_lowercase()).is_some_and(|country| is_covered(country, today))
}

/// Returns what permits disclosures to a recipient, and the instrument if it needs one.
pub(in crate::accountability) fn basis<'a>(
    recipient: &Recipient,
    documents: &'a [Document],
    today: Day,
) -> (TransferBasis, Option<&'a Document>) {
    if needs_none(&recipient.country, today) {
        return (TransferBasis::Covered, None);
    }
    let instrument = documents.iter().rfind(|it| {
        it.valid && is_instrument(it.kind()) && it.party == recipient.name && it.country == recipient.country
    });
    (
        instrument.map_or(TransferBasis::None, |_| TransferBasis::Instrument),
        instrument,
    )
}
