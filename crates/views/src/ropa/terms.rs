//! The legal terms for the values of a record.

use eunoe_client::accountability_types::{
    Disclosure, Document, DocumentKind, Location, ReaderGroup, RecordOfProcessing, TransferBasis,
};
use eunoe_client::types::LegalBasis;
use eunoe_types::Role;

use crate::page::country;
use crate::page::wording::{capitalized, date_or, declared, or_else};

pub(crate) const ADEQUACY: &str = "Adequacy decision (Art. 45)";

/// Whether data leaves the EEA, and what permits that.
pub(crate) enum Transfer {
    /// The country is in the EEA, or is not declared.
    Absent,
    /// A third country, with this safeguard.
    Safeguarded(&'static str),
    /// A third country without a safeguard.
    Unprotected,
}

impl Transfer {
    pub(crate) fn to_recipient(disclosure: &Disclosure) -> Self {
        let country = disclosure.recipient.as_ref().map_or("", |one| &one.country);
        let instrument = disclosure.instrument.as_ref();
        let instrument = instrument.map_or("Transfer instrument", document_kind);
        Self::new(country, disclosure.transfer_basis(), instrument)
    }

    pub(crate) fn to_readers(group: &ReaderGroup) -> Self {
        let instrument = "Transfer instrument recorded by the cluster's operator";
        Self::new(&group.country, group.transfer_basis(), instrument)
    }

    fn new(code: &str, basis: TransferBasis, instrument: &'static str) -> Self {
        match basis {
            TransferBasis::Unspecified => Self::Absent,
            TransferBasis::Covered if country::is_in_eea(code) => Self::Absent,
            TransferBasis::Covered => Self::Safeguarded(ADEQUACY),
            TransferBasis::Instrument => Self::Safeguarded(instrument),
            TransferBasis::None => Self::Unprotected,
        }
    }

    /// Returns the safeguard or its absence, for a third country only.
    pub(crate) fn safeguard(&self) -> Option<&'static str> {
        match *self {
            Self::Absent => None,
            Self::Safeguarded(safeguard) => Some(safeguard),
            Self::Unprotected => Some("no transfer instrument"),
        }
    }
}

pub(crate) fn controller_name(record: &RecordOfProcessing) -> String {
    let name = record.controller.as_ref().map_or("", |one| &one.name);
    or_else(name, &record.tenant)
}

pub(crate) fn controller_and_date(record: &RecordOfProcessing) -> String {
    format!("{}, {}", controller_name(record), date_or(record.time, "undated"))
}

pub(crate) fn legal_basis(basis: LegalBasis) -> &'static str {
    match basis {
        LegalBasis::Unspecified => "not declared",
        LegalBasis::Consent => "Consent (Art. 6(1)(a))",
        LegalBasis::Contract => "Contract (Art. 6(1)(b))",
        LegalBasis::LegalObligation => "Legal obligation (Art. 6(1)(c))",
        LegalBasis::VitalInterests => "Vital interests (Art. 6(1)(d))",
        LegalBasis::PublicTask => "Public task (Art. 6(1)(e))",
        LegalBasis::LegitimateInterests => "Legitimate interests (Art. 6(1)(f))",
    }
}

pub(crate) fn document_kind(document: &Document) -> &'static str {
    match document.kind() {
        DocumentKind::Unspecified => "Other document",
        DocumentKind::Dpo => "Designation of the data protection officer (Art. 37)",
        DocumentKind::Agreement => "Processor agreement (Art. 28(3))",
        DocumentKind::Dpia => "Data protection impact assessment (Art. 35)",
        DocumentKind::Training => "Record of staff training (Art. 39(1)(b))",
        DocumentKind::Facility => "Evidence of physical security (Art. 32)",
        DocumentKind::Scc => "Standard contractual clauses (Art. 46(2)(c))",
        DocumentKind::Bcr => "Binding corporate rules (Art. 47)",
        DocumentKind::Derogation => "Derogation (Art. 49)",
        DocumentKind::Adequacy => ADEQUACY,
    }
}

/// Names the readers that have a role.
pub(crate) fn readers(role: &str) -> String {
    let name = match Role::from_name(role) {
        Some(Role::Platform) => "Chat platform",
        Some(Role::Agent) => "Agents",
        Some(Role::Subject) => "Other participants",
        Some(Role::Dpo) => "Data protection officer",
        Some(Role::Auditor) => "Auditors",
        Some(Role::Operator) => "Cluster operators",
        Some(Role::Recipient) => "Recipients' systems",
        None => return format!("Role {role}"),
    };
    name.to_owned()
}

/// States what is stored at a location.
pub(crate) fn stored(location: &Location) -> String {
    match location.kind.as_str() {
        "node" => "Live data".to_owned(),
        "recovery holder" => "Key share only".to_owned(),
        other => capitalized(other),
    }
}

/// States where a placement policy allows nodes.
pub fn placement(policy: &str) -> String {
    if let Some(listed) = country::listed_countries(policy) {
        let names = Vec::from_iter(listed.iter().map(|code| country::name(code)));
        return format!("Only {}", names.join(" and "));
    }
    let decision = policy.strip_prefix("EEA+ADEQUATE(");
    match (policy, decision.and_then(|rest| rest.strip_suffix(')'))) {
        ("EU27", _) => "European Union".to_owned(),
        ("EEA", _) => "European Economic Area".to_owned(),
        (_, Some(number)) => format!("European Economic Area, and the country of adequacy decision {number}"),
        (other, None) => declared(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_countries_is_named() {
        assert_eq!(placement("ONLY(AT,DE)"), "Only Austria (AT) and Germany (DE)");
    }

    #[test]
    fn an_adequate_country_is_still_a_third_country() {
        let safeguard = |code: &str, basis: TransferBasis| Transfer::new(code, basis, "clauses").safeguard();
        assert_eq!(safeguard("NO", TransferBasis::Covered), None);
        assert_eq!(safeguard("CH", TransferBasis::Covered), Some(ADEQUACY));
        assert_eq!(safeguard("US", TransferBasis::Instrument), Some("clauses"));
        assert_eq!(
            safeguard("US", TransferBasis::None),
            Some("no transfer instrument")
        );
        assert_eq!(safeguard("", TransferBasis::Unspecified), None);
    }
}
