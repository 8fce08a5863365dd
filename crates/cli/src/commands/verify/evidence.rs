//! `eunoe verify evidence`: verifies the proofs of an evidence pack, and that the pack shows what they prove.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use eunoe_cli_common::cosignatures::time;
use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::evidence::{read_policy, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::spelling;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::accountability_types::{Document, DocumentKind};
use eunoe_evidence::{DocumentRecord, Logged, Policy};
use eunoe_types::text_file;
use eunoe_verifier::residency::VerifiedResidency;
use eunoe_views::document::document_json;
use eunoe_views::evidence::FORMAT;
use eunoe_views::page::wording::timestamp;
use serde_json::{Map, Value, json};

/// As much as the residency report in it.
const PACK_BYTES_MAX: u64 = 2 << 30;

/// What a pack cannot prove.
const NOT_PROVED: [&str; 5] = [
    "the record of processing, the map, the findings, the totals and the notices, which are the cluster's \
     own statement",
    "whether a document is valid, and its country and policy version",
    "what a document states, or that its dates are true",
    "that the pack lists every document, or that none was revoked after its proof was made",
    "that others were shown the same log, unless it is cosigned",
];

/// `eunoe verify evidence`
#[derive(Args)]
pub(crate) struct VerifyEvidenceArgs {
    /// JSON file written by `eunoe evidence`
    #[arg(value_name = "FILE")]
    pack: PathBuf,
    /// Verification policy, obtained through another channel than the pack
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
}

/// Runs the command.
pub(crate) fn run(global: &Global, arguments: VerifyEvidenceArgs) -> Result<(), Failure> {
    let policy = read_policy(&arguments.policy)?;
    let pack = read(&arguments.pack)?;
    let tenant = text(&pack["record"], "tenant")?;
    let residency = VerifiedResidency::of(
        text(&pack, "residency_report")?.trim_end().as_bytes(),
        &policy,
        None,
    )?;
    let origin = residency.origin.as_str();

    let shown = pack["documents"].as_array().ok_or_else(|| missing("documents"))?;
    let mut documents = Vec::new();
    let mut ids = BTreeSet::new();
    for (number, one) in (1_usize..).zip(shown) {
        let failure = |problem: &str| unproved("documents", &format!("document {number}: {problem}"));
        let logged = prove(one, &policy, origin, tenant).map_err(|problem| failure(&problem))?;
        if !ids.insert(logged.statement.id.clone()) {
            return Err(failure("it is listed twice"));
        }
        documents.push(logged);
    }
    check_citations(&pack["record"], &documents)?;

    let json = json!({
        "valid": true,
        "origin": origin,
        "tenant": tenant,
        "documents": Value::from_iter(documents.iter().map(proven_json)),
        "residency": residency.json(),
        "not_proved": NOT_PROVED,
    });
    output::result(global.output, &json, || {
        let mut lines = vec![match documents.len() {
            0 => "valid: the pack has no documents, so only its residency report is proved".to_owned(),
            count => {
                format!("valid: the log {origin} commits to these documents of {tenant:?}, {count} in all")
            }
        }];
        lines.extend(documents.iter().map(proven_text));
        lines.push(residency.text());
        lines.push("not proved:".to_owned());
        lines.extend(NOT_PROVED.map(|limit| format!("  {limit}")));
        lines.join("\n")
    })
}

fn read(path: &Path) -> Result<Value, Failure> {
    let bytes = text_file::read_at_most(path, PACK_BYTES_MAX).map_err(|error| {
        match error.kind() == ErrorKind::FileTooLarge {
            true => unproved("pack", &"an evidence pack must not exceed 2 GiB"),
            false => Failure::file("read", path, &error),
        }
    })?;
    let pack: Value = serde_json::from_slice(&text_file::normalize(&bytes)).map_err(|error| {
        let hint = "only the JSON form has proofs, which `eunoe evidence -o pack.json` writes";
        unproved("pack", &format!("not JSON ({error}); {hint}"))
    })?;
    if pack["format"] != FORMAT {
        return Err(unproved("pack", &format!("expected the format {FORMAT}")));
    }
    Ok(pack)
}

fn missing(key: &str) -> Failure {
    unproved(
        "pack",
        &format!("the field {key} is missing or has the wrong type"),
    )
}

fn text<'a>(object: &'a Value, key: &str) -> Result<&'a str, Failure> {
    object[key].as_str().ok_or_else(|| missing(key))
}

/// Verifies the proof of a document as the pack shows it.
fn prove(
    shown: &Value,
    policy: &Policy,
    origin: &str,
    tenant: &str,
) -> Result<Logged<DocumentRecord>, String> {
    let proof = shown["proof"].as_str().ok_or("it has no proof")?;
    let logged = Logged::<DocumentRecord>::parse(proof.as_bytes()).map_err(|error| error.to_string())?;
    logged.verify(policy).map_err(|error| error.to_string())?;
    // A policy may trust several logs.
    if logged.proof.checkpoint().checkpoint().origin() != origin {
        return Err("its proof is from another log than the residency report".to_owned());
    }
    if logged.statement.tenant != tenant {
        return Err("its proof is for another tenant".to_owned());
    }
    compare(shown, &logged.statement)?;
    Ok(logged)
}

/// Checks that `shown` is exactly how `eunoe evidence` shows the statement, so that no field is changed,
/// added or left out. The fields that no statement covers are taken from `shown`.
fn compare(shown: &Value, statement: &DocumentRecord) -> Result<(), String> {
    let version = shown["policy_version"].as_u64().unwrap_or(0);
    let expected = document_json(&Document {
        policy_version: u32::try_from(version).unwrap_or(0),
        country: shown["country"].as_str().unwrap_or_default().to_owned(),
        valid: statement.revoked_ms == 0 && shown["valid"].as_bool() == Some(true),
        ..stated(statement)
    });
    let shown = shown.as_object().ok_or("it is not an object")?;
    let mut keys = expected
        .keys()
        .chain(shown.keys())
        .filter(|key| key.as_str() != "proof");
    match keys.find(|key| expected.get(key.as_str()) != shown.get(key.as_str())) {
        Some(key) => Err(format!("the field {key:?} differs from its proof")),
        None => Ok(()),
    }
}

/// Returns a document with only the fields of the statement.
fn stated(statement: &DocumentRecord) -> Document {
    let kind = DocumentKind::from_str_name(&format!("DOCUMENT_KIND_{}", statement.kind));
    let optional = |ms: u64| (ms != 0).then(|| timestamp(ms));
    Document {
        id: statement.id.clone(),
        kind: kind.unwrap_or_default().into(),
        title: statement.title.clone(),
        party: statement.party.clone(),
        sha256: statement.sha256.to_vec().into(),
        issue_time: Some(timestamp(statement.issued_ms)),
        expire_time: optional(statement.expires_ms),
        record_time: Some(timestamp(statement.recorded_ms)),
        revoke_time: optional(statement.revoked_ms),
        ..Default::default()
    }
}

/// Checks that each document that the record of processing cites is one of the proven ones.
fn check_citations(record: &Value, documents: &[Logged<DocumentRecord>]) -> Result<(), Failure> {
    let recipients = record["recipients"].as_array().into_iter().flatten();
    let safeguards = recipients.flat_map(|one| [&one["instrument"], &one["agreement"]]);
    let processors = record["other_processors"].as_array().into_iter().flatten();
    for cited in safeguards.chain(processors).filter(|one| !one.is_null()) {
        let statements = documents.iter().map(|logged| &logged.statement);
        let mut same_title = statements.filter(|one| cited["title"].as_str() == Some(one.title.as_str()));
        if !same_title.any(|one| compare(cited, one).is_ok()) {
            let problem = "the record of processing cites a document that differs from every proven one";
            return Err(unproved("documents", &problem));
        }
    }
    Ok(())
}

fn proven_json(logged: &Logged<DocumentRecord>) -> Map<String, Value> {
    let mut json = document_json(&stated(&logged.statement));
    json.retain(|key, _| !matches!(key.as_str(), "valid" | "policy_version" | "country"));
    json.insert("log_index".to_owned(), logged.proof.index().into());
    json
}

/// Names are quoted, so that one cannot pose as the fields after it.
fn proven_text(logged: &Logged<DocumentRecord>) -> String {
    let one = &logged.statement;
    let mut line = format!("{}  {}  {:?}", one.id, spelling(&one.kind), one.title);
    if !one.party.is_empty() {
        line.push_str(&format!("  for {:?}", one.party));
    }
    for (label, ms) in [
        ("from", one.issued_ms),
        ("until", one.expires_ms),
        ("REVOKED", one.revoked_ms),
    ] {
        if ms != 0 {
            line.push_str(&format!("  {label} {}", time(ms)));
        }
    }
    let sha256 = hex(&one.sha256);
    let index = logged.proof.index();
    format!("  {}\n    SHA-256 {sha256}, log index {index}", printable(&line))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statement() -> DocumentRecord {
        DocumentRecord {
            tenant: "acme".to_owned(),
            id: "0d".to_owned(),
            kind: "SCC".to_owned(),
            title: "Clauses".to_owned(),
            party: "crm".to_owned(),
            sha256: [7; 32],
            issued_ms: 1_001,
            expires_ms: 9_000,
            recorded_ms: 2_000,
            revoked_ms: 3_000,
            salt: vec![1; 16],
        }
    }

    #[test]
    fn no_proven_field_can_be_changed_left_out_or_added() {
        let statement = statement();
        let honest = document_json(&Document {
            policy_version: 4,
            country: "US".to_owned(),
            ..stated(&statement)
        });
        assert_eq!(compare(&honest.clone().into(), &statement), Ok(()));
        let keys = honest.keys().map(String::as_str).chain(["note"]);
        for key in keys.filter(|key| !matches!(*key, "policy_version" | "country")) {
            let mut forged = honest.clone();
            forged.insert(key.to_owned(), true.into());
            assert!(compare(&forged.clone().into(), &statement).is_err(), "{key}");
            forged.remove(key);
            assert_eq!(
                compare(&forged.into(), &statement).is_ok(),
                key == "note",
                "{key}"
            );
        }
    }

    #[test]
    fn the_record_cannot_cite_an_unproven_document() {
        let cited = document_json(&stated(&statement()));
        assert!(check_citations(&json!({"recipients": [{"name": "crm"}]}), &[]).is_ok());
        let record = json!({"recipients": [{"instrument": cited}]});
        assert_eq!(check_citations(&record, &[]).unwrap_err().exit_code(), 3);
    }

    #[test]
    fn a_pack_is_read_however_it_was_saved_and_other_files_are_not_valid() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pack.json");
        std::fs::write(&path, format!("\u{feff}{{\"format\":\r\n\"{FORMAT}\"}}\r\n")).unwrap();
        assert!(read(&path).is_ok());
        for content in [
            "",
            "<!DOCTYPE html>",
            "[]",
            "{\"format\":\"eunoe/evidence-pack@v2\"}",
        ] {
            std::fs::write(&path, content).unwrap();
            assert_eq!(read(&path).unwrap_err().exit_code(), 3, "{content}");
        }
        std::fs::File::create(&path)
            .unwrap()
            .set_len(PACK_BYTES_MAX + 1)
            .unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("2 GiB"));
    }
}
