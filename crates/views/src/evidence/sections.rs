//! The sections of the printable evidence pack.

use eunoe_cli_common::cosignatures;
use eunoe_cli_common::encoding::hex;
use eunoe_client::accountability_types::{
    Document, DocumentKind, EvidencePack, Finding, ProvenDocument, Severity, Totals,
};
use eunoe_client::types::Notice;
use eunoe_evidence::{Agreement, DocumentRecord, Logged, Policy, Residency, ResidencyReport};

use crate::findings::{Tally, check_title};
use crate::page::country;
use crate::page::outline::Outline;
use crate::page::wording::{
    capitalized, controller_facts, date, date_or, declared, listed, or_else, timestamp,
};
use crate::ropa::{sections as ropa, terms};

/// The parts of the register, in the order in which they are printed.
const REGISTER: [(&str, &[DocumentKind]); 6] = [
    (
        "Designation of the data protection officer (Art. 37)",
        &[DocumentKind::Dpo],
    ),
    ("Processor agreements (Art. 28)", &[DocumentKind::Agreement]),
    (
        "Transfer instruments (Art. 45 to 49)",
        &[
            DocumentKind::Scc,
            DocumentKind::Bcr,
            DocumentKind::Derogation,
            DocumentKind::Adequacy,
        ],
    ),
    (
        "Data protection impact assessments (Art. 35)",
        &[DocumentKind::Dpia],
    ),
    ("Staff training (Art. 39)", &[DocumentKind::Training]),
    (
        "Physical security of facilities (Art. 32)",
        &[DocumentKind::Facility],
    ),
];

/// Returns the whole pack.
pub(super) fn outline(pack: &EvidencePack, has_map: bool) -> Outline {
    let record = pack.record.clone().unwrap_or_default();
    let mut outline = Outline::new(
        "Data protection evidence pack",
        terms::controller_and_date(&record),
    );
    outline.facts(controller_facts(record.controller.as_ref()));
    outline.paragraph(
        "This pack supports a data protection impact assessment or an audit of the processing in one Eunoe \
         cluster. It is not a certification of compliance. Its last section states which parts can be verified \
         independently.",
    );
    outline.heading("Summary");
    summary(&mut outline, &pack.findings, &pack.totals.unwrap_or_default());
    outline.chapter("Findings");
    findings(&mut outline, &pack.findings);
    outline.chapter(ropa::TITLE);
    ropa::record(&mut outline, &record);
    if has_map {
        outline.chapter("Data-flow map");
        ropa::map(&mut outline, &record);
    }
    outline.chapter("Register of documents");
    register(&mut outline, &pack.documents);
    outline.chapter("Data residency");
    match verified_residency(pack) {
        Ok((found, agreement)) => residency(&mut outline, &found, &agreement),
        Err(problem) => outline.paragraph(&format!("The residency report could not be verified: {problem}.")),
    }
    outline.heading("Privacy notices");
    notices(&mut outline, &pack.notices);
    outline.chapter("How to verify this pack");
    verification(&mut outline);
    outline
}

fn summary(outline: &mut Outline, findings: &[Finding], totals: &Totals) {
    let cases = format!("{}, of which {} overdue", totals.open_cases, totals.overdue_cases);
    let holds = format!(
        "{}, of which {} due for review",
        totals.holds, totals.holds_review_due
    );
    let breaches = format!(
        "{}, of which {} still to be notified to the authority",
        totals.breaches, totals.unreported_breaches
    );
    outline.facts([
        ("Automatic checks", Tally::of(findings).text()),
        ("Open requests of data subjects", cases),
        ("Erasures started, including expiry", totals.erasures.to_string()),
        ("Legal holds in effect", holds),
        ("Personal data breaches recorded", breaches),
    ]);
}

fn findings(outline: &mut Outline, findings: &[Finding]) {
    let result = |finding: &Finding| match finding.severity() {
        Severity::Failure => (0, "Failed"),
        Severity::Warning | Severity::Unspecified => (1, "Warning"),
        Severity::Ok => (2, "Passed"),
    };
    let mut sorted: Vec<&Finding> = findings.iter().collect();
    sorted.sort_by_key(|finding| result(finding).0);
    let rows = sorted.into_iter().map(|finding| {
        let check = check_title(finding);
        let check = format!("{}: {check}\n{}", result(finding).1, finding.article);
        [
            check.trim_end().to_owned(),
            finding.message.clone(),
            or_else(&finding.fix, "none needed"),
        ]
    });
    outline.table(&["Check", "Finding", "Remedy"], rows, "None reported.");
}

fn register(outline: &mut Outline, documents: &[ProvenDocument]) {
    outline.paragraph(
        "The cluster stores the fingerprint (SHA-256) and the dates of each document, not the document \
         itself. The controller keeps the files.",
    );
    for (title, kinds) in REGISTER {
        outline.subheading(title);
        let mut is_empty = true;
        for proven in documents {
            if let Some(one) = proven.document.as_ref().filter(|one| kinds.contains(&one.kind())) {
                document(outline, one, &proven.proof);
                is_empty = false;
            }
        }
        if is_empty {
            outline.paragraph("None recorded.");
        }
    }
}

fn document(outline: &mut Outline, document: &Document, proof: &str) {
    let state = match document.revoke_time {
        Some(time) => format!("Revoked on {}", date(time)),
        None if document.valid => "Valid".to_owned(),
        None => "Not in effect".to_owned(),
    };
    let party = match document.country.as_str() {
        "" => declared(&document.party),
        code => format!("{}, {}", document.party, country::name(code)),
    };
    let index = Logged::<DocumentRecord>::parse(proof.as_bytes()).map_or_else(
        |_| "no readable proof".to_owned(),
        |logged| logged.proof.index().to_string(),
    );
    outline.facts([
        ("Title", document.title.clone()),
        ("Kind", terms::document_kind(document).to_owned()),
        ("Concerns", party),
        ("Status", state),
        ("In effect from", date_or(document.issue_time, "not declared")),
        ("Expiry or review", date_or(document.expire_time, "none")),
        ("Recorded", date_or(document.record_time, "not recorded")),
        ("Fingerprint (SHA-256)", hex(&document.sha256)),
        ("Transparency log index", index),
    ]);
}

/// Reads the residency report with the pack's own policy, which shows only that the two are consistent.
fn verified_residency(pack: &EvidencePack) -> Result<(Residency, Agreement), String> {
    let policy = Policy::parse(pack.verification_policy.as_bytes()).map_err(|error| error.to_string())?;
    let report = ResidencyReport::parse(pack.residency_report.trim_end().as_bytes());
    let verified = report.and_then(|report| report.verify(&policy));
    verified.map_err(|error| error.to_string())
}

fn residency(outline: &mut Outline, residency: &Residency, agreement: &Agreement) {
    outline.paragraph(
        "This is a summary of what the cluster's transparency log records about the location of its servers \
         and of copies of the data. A site is the one that a server's certificate or the configuration \
         names. That alone does not prove that the machine is there.",
    );
    outline.facts([
        ("Complete up to", date(timestamp(residency.until_ms))),
        ("Permitted area", terms::placement(&residency.placement)),
        (
            "Witnesses that cosigned the log",
            cosignatures::names(agreement).join(", "),
        ),
        ("Restores from a backup", residency.restored.to_string()),
    ]);
    outline.subheading("Servers");
    let nodes = residency.nodes.iter().map(|(id, node)| {
        let state = match (node.is_removed, node.is_suspended()) {
            (true, _) => "Removed",
            (false, true) => "Suspended",
            (false, false) if node.suspensions.is_empty() => "Admitted",
            (false, false) => "Readmitted after a suspension",
        };
        let admitted = date(timestamp(node.admitted_ms));
        [
            id.to_string(),
            node.site.clone(),
            country::of_site(&node.site),
            admitted,
            state.to_owned(),
        ]
    });
    outline.table(
        &["Server", "Site", "Country", "Admitted", "Status"],
        nodes,
        "None recorded.",
    );
    outline.subheading("Copies outside the servers");
    let sinks = residency.sinks.iter().map(|sink| {
        [
            capitalized(&sink.kind),
            sink.site.clone(),
            country::of_site(&sink.site),
            date(timestamp(sink.time_ms)),
        ]
    });
    outline.table(&["Copy", "Site", "Country", "Since"], sinks, "None recorded.");
}

fn notices(outline: &mut Outline, notices: &[Notice]) {
    if notices.is_empty() {
        outline.paragraph("None recorded.");
    }
    for notice in notices {
        outline.subheading(&format!("Notice: {}", notice.name));
        outline.facts([
            ("Version", notice.version.to_string()),
            ("Language", declared(&notice.language)),
            ("Purposes", listed(&notice.purposes)),
        ]);
        outline.verbatim(&notice.text);
    }
}

fn verification(outline: &mut Outline) {
    outline.paragraph(
        "This printable form contains no proofs. Ask the controller for the pack as a JSON file, which \
         \"eunoe evidence -o pack.json\" writes. Obtain the verification policy, which names the keys to \
         trust, through another channel than the pack. Then run this command, which needs no network:",
    );
    outline.verbatim("eunoe verify evidence pack.json --policy POLICY");
    outline.paragraph(
        "Compare its output with this pack, and the fingerprints with the SHA-256 of the original documents.",
    );
    outline.subheading("What a successful verification proves");
    outline.list([
        "The transparency log commits to the kind, title, party, dates and fingerprint of each document.",
        "The residency report contains everything that the log records, up to the report's date, about the \
         location of servers and copies.",
    ]);
    outline.subheading("What it does not prove");
    outline.list([
        "What a document states, that its dates are true, or that it is legally sufficient.",
        "That the register is complete, or that a document was not revoked after its proof was made.",
        "That a machine is where its certificate states.",
        "That others were shown the same log, unless witnesses have cosigned it.",
    ]);
    outline.subheading("What is only the cluster's statement");
    outline.paragraph(
        "The summary, the findings, the record of processing with its map, the privacy notices, and the \
         status and country of each document.",
    );
}
