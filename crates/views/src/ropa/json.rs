//! Formats the record of processing as JSON.

use eunoe_cli_common::json::{insert_text, insert_time, object, short};
use eunoe_client::accountability_types::{
    Disclosure, Location, ReaderGroup, RecordOfProcessing, TransferBasis,
};
use serde_json::{Value, json};

use super::terms::Transfer;
use crate::document::document_json;
use crate::policy::{controller_fields, purpose_json, recipient_fields};
use crate::retention;

/// Formats the whole record.
pub(crate) fn record_json(record: &RecordOfProcessing) -> Value {
    let controller = record.controller.clone().unwrap_or_default();
    let measures = record.measures.iter();
    let measures = measures.map(|one| json!({"title": one.title, "description": one.description}));
    let processors = record.other_processors.iter().map(document_json);
    let mut json = object([
        ("tenant", record.tenant.clone().into()),
        ("realm", record.realm.clone().into()),
        ("policy_version", record.policy_version.into()),
        ("controller", object(controller_fields(&controller)).into()),
        ("purposes", record.purposes.iter().map(purpose_json).collect()),
        ("recipients", record.disclosures.iter().map(recipient).collect()),
        ("other_processors", processors.collect()),
        (
            "retention",
            record.retentions.iter().map(retention::json).collect(),
        ),
        ("measures", measures.collect()),
        ("placement_policy", record.placement_policy.clone().into()),
        ("locations", record.locations.iter().map(location).collect()),
        ("readers", record.readers.iter().map(readers).collect()),
    ]);
    insert_time(&mut json, "generated_at_ms", record.time.as_ref());
    insert_time(&mut json, "policy_put_at_ms", record.policy_time.as_ref());
    json.into()
}

fn basis_name(basis: TransferBasis) -> &'static str {
    match basis {
        TransferBasis::Unspecified => "",
        TransferBasis::Covered | TransferBasis::Instrument | TransferBasis::None => {
            short(basis.as_str_name(), "TRANSFER_BASIS_")
        }
    }
}

fn recipient(disclosure: &Disclosure) -> Value {
    let recipient = disclosure.recipient.clone().unwrap_or_default();
    let is_third_country = Transfer::to_recipient(disclosure).safeguard().is_some();
    let mut json = object(recipient_fields(&recipient));
    json.extend(object([
        ("purposes", disclosure.purposes.clone().into()),
        ("third_country", is_third_country.into()),
    ]));
    insert_text(
        &mut json,
        "transfer_basis",
        basis_name(disclosure.transfer_basis()),
    );
    for (key, document) in [
        ("instrument", &disclosure.instrument),
        ("agreement", &disclosure.agreement),
    ] {
        if let Some(document) = document {
            json.insert(key.to_owned(), document_json(document).into());
        }
    }
    json.into()
}

pub(super) fn location(location: &Location) -> Value {
    json!({
        "kind": location.kind,
        "site": location.site,
        "country": location.country,
        "nodes": location.node_ids,
    })
}

fn readers(group: &ReaderGroup) -> Value {
    let mut json = object([
        ("role", group.role.clone().into()),
        ("readers", group.readers.into()),
    ]);
    insert_text(&mut json, "country", &group.country);
    insert_text(&mut json, "transfer_basis", basis_name(group.transfer_basis()));
    json.into()
}
