//! Tests the writer with items as a cluster sends them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use eunoe_client::accountability_types::{Access, AccessKind, Accessor};
use eunoe_client::input;
use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{
    Attachment, AttachmentPiece, Attribute, AutomatedDecision, Case, ContentState, Controller, Conversation,
    ExportHeader, ExportSummary, LegalBasis, Message, NoticeShown, Part, ParticipantKind, ProcessingFacts,
    Purpose, PurposeDecision, ReadMarker, Recipient, Restriction, Retention, part,
};
use serde_json::{Value, json};

use super::{Archive, Directory, Writer};
use crate::language::Language;

fn header(text: &str) -> Item {
    let facts = ProcessingFacts {
        controller: Some(Controller {
            name: text.into(),
            authority: "Data Authority".into(),
            ..Default::default()
        }),
        purposes: vec![Purpose {
            name: text.into(),
            description: text.into(),
            basis: LegalBasis::Contract.into(),
            categories: vec![text.into()],
            ..Default::default()
        }],
        recipients: vec![Recipient {
            name: text.into(),
            ..Default::default()
        }],
        countries: vec!["DE".into()],
        retentions: vec![Retention {
            retention_class: text.into(),
            message_days: 30,
            ..Default::default()
        }],
    };
    Item::Header(ExportHeader {
        subject: "anna".into(),
        facts: Some(facts),
        ..Default::default()
    })
}

fn summary() -> Item {
    Item::Summary(ExportSummary {
        omitted_parts: 7,
        ..Default::default()
    })
}

fn message(author: &str, parts: Vec<Part>) -> Item {
    Item::Message(Message {
        author: Some(input::participant(ParticipantKind::Visitor, author)),
        parts,
        state: ContentState::Ok.into(),
        ..Default::default()
    })
}

/// Returns an attachment of four bytes.
fn attachment(id: &str, name: &str) -> Attachment {
    Attachment {
        id: id.into(),
        name: name.into(),
        content_type: String::new(),
        size: 4,
    }
}

fn attached(id: &str, name: &str) -> Part {
    Part {
        content: Some(part::Content::Attachment(attachment(id, name))),
        ..Default::default()
    }
}

fn piece(id: &str, offset: u64, chunk: &'static str) -> Item {
    Item::Attachment(AttachmentPiece {
        attachment: Some(attachment(id, "")),
        offset,
        chunk: chunk.into(),
    })
}

/// Returns an item of every kind, with `text` in each.
fn everything(text: &str) -> Vec<Item> {
    vec![
        header(text),
        Item::NoticeShown(NoticeShown {
            notice: text.into(),
            ..Default::default()
        }),
        Item::Decision(PurposeDecision {
            purpose: text.into(),
            evidence: text.into(),
            ..Default::default()
        }),
        Item::Restriction(Restriction::default()),
        Item::AutomatedDecision(AutomatedDecision {
            logic: text.into(),
            ..Default::default()
        }),
        Item::Attribute(Attribute {
            name: text.into(),
            value: text.into(),
            ..Default::default()
        }),
        Item::Case(Case {
            subject: text.into(),
            note: text.into(),
            ..Default::default()
        }),
        Item::Conversation(Conversation {
            id: "c1".into(),
            title: text.into(),
            ..Default::default()
        }),
        message(text, vec![input::text(text), attached("a", text)]),
        piece("a", 0, "1234"),
        piece("b", 0, "5678"),
        Item::Access(Access {
            kind: AccessKind::Disclosure.into(),
            reader: Some(Accessor {
                role: text.into(),
                ..Default::default()
            }),
            recipient: text.into(),
            reads: 2,
            ..Default::default()
        }),
        summary(),
    ]
}

/// Returns the lines and the page.
fn export(path: &Path, items: &[Item]) -> Result<(Vec<Value>, String), String> {
    let written = Directory::create(path).and_then(|directory| {
        let mut writer = Writer::new(directory, Language::En)?;
        items.iter().try_for_each(|item| writer.add(item))?;
        writer.finish()
    });
    written.map_err(|failure| failure.to_string())?;
    let read = |name: &str| fs::read_to_string(path.join(name)).unwrap();
    let data = read("data.jsonl");
    let lines = data.lines().map(|line| serde_json::from_str(line).unwrap());
    Ok((lines.collect(), read("index.html")))
}

fn names(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn every_item_is_saved_in_private_files() {
    let dir = tempfile::tempdir().unwrap();
    let (lines, page) = export(dir.path(), &everything("Grüße")).unwrap();
    let types: Vec<_> = lines.iter().map(|line| line["type"].as_str().unwrap()).collect();
    assert_eq!(
        types.join(" "),
        "header notice_shown decision restriction automated_decision attribute case conversation \
         message upload access summary"
    );
    assert_eq!(lines[0]["facts"]["purposes"][0]["basis"], "CONTRACT");
    assert_eq!(lines[6]["subject"], "Grüße");
    assert_eq!(lines[8]["conversation_id"], "c1");
    assert_eq!(
        lines[10],
        json!({
            "type": "access", "kind": "DISCLOSURE", "role": "Grüße", "self": false, "recipient": "Grüße",
            "reads": 2,
        })
    );
    assert_eq!(
        lines[11],
        json!({"type": "summary", "conversations": 1, "messages": 1, "attachments": 2, "omitted_parts": 7})
    );
    for fact in [
        "A contract with you",
        "<bdi>DE</bdi>",
        "Kept for 30 days",
        "Data Authority",
        "15(4)): 7.",
        "Who read your data</h2>\n<div class=\"card\"><h3>Details about you were shared",
    ] {
        assert!(page.contains(fact), "{fact}");
    }
    assert_eq!(names(dir.path()), ["attachments", "data.jsonl", "index.html"]);
    let mode = |name: &str| fs::metadata(dir.path().join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!([".", "attachments"].map(mode), [0o700; 2]);
    assert_eq!(
        ["data.jsonl", "index.html", "attachments/0002-file"].map(mode),
        [0o600; 3]
    );
}

#[test]
fn the_assignee_the_read_marker_and_the_purpose_of_a_message_are_exported() {
    let dir = tempfile::tempdir().unwrap();
    let conversation = Item::Conversation(Conversation {
        purposes: vec!["support".into(), "training".into()],
        assignee: Some(input::participant(ParticipantKind::Agent, "agent 2")),
        read_markers: vec![ReadMarker {
            participant: Some(input::participant(ParticipantKind::Visitor, "anna")),
            seq: 3,
        }],
        ..Default::default()
    });
    let message = Item::Message(Message {
        purpose_index: 1,
        ..Default::default()
    });
    let (lines, page) = export(dir.path(), &[header("x"), conversation, message, summary()]).unwrap();
    assert_eq!(
        lines[1]["assignee"],
        json!({"subject": "agent 2", "kind": "agent"})
    );
    assert_eq!(
        lines[1]["read_markers"],
        json!([{"participant": {"subject": "anna", "kind": "visitor"}, "seq": 3}])
    );
    assert_eq!(lines[2]["purpose"], "training");
    assert!(page.contains("<dt>Assigned to</dt><dd><bdi>agent 2</bdi></dd>"));
}

#[test]
fn text_stays_text() {
    let dir = tempfile::tempdir().unwrap();
    let text = "\"'><script>&\0\u{2069}\u{202e}\n";
    let (lines, page) = export(dir.path(), &everything(text)).unwrap();
    assert_eq!(lines[8]["text"], text);
    assert!(!page.contains("<script") && !page.contains('\0'));
    assert!(page.contains("<bdi>&quot;'&gt;&lt;script&gt;&amp;\u{fffd}\u{fffd}\u{fffd}\n</bdi>"));
    assert!(page.contains("content=\"default-src 'none';"));
}

#[test]
fn attachments_with_one_name_stay_apart_and_active_ones_get_no_link() {
    let dir = tempfile::tempdir().unwrap();
    let parts = vec![
        attached("a", "ü.pdf"),
        attached("b", "ü.pdf"),
        attached("c", "x.SVG"),
    ];
    let items = [
        header("x"),
        message("anna", parts),
        piece("a", 0, "12"),
        piece("a", 2, "34"),
        piece("b", 0, "5678"),
        piece("c", 0, "<svg"),
        summary(),
    ];
    let (lines, page) = export(dir.path(), &items).unwrap();
    let contents = [0, 1, 2].map(|at: usize| {
        let file = lines[1]["parts"][at]["attachment"]["file"].as_str().unwrap();
        fs::read_to_string(dir.path().join(file)).unwrap()
    });
    assert_eq!(contents, ["1234", "5678", "<svg"]);
    assert!(page.contains("<a href=\"attachments/0002-%C3%BC.pdf\" download>"));
    assert!(page.contains("attachments/0003-x.SVG") && !page.contains("href=\"attachments/0003"));
    assert!(page.contains("<strong>You</strong>"));
}

#[test]
fn an_incomplete_export_names_the_cause_and_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let start = || vec![header("x"), message("anna", vec![attached("a", "a.txt")])];
    for (rest, cause) in [
        (vec![piece("a", 0, "1234")], "before its summary"),
        (vec![summary()], "an incomplete attachment"),
        (vec![piece("a", 0, "12"), summary()], "an incomplete attachment"),
        (
            vec![piece("a", 0, "1"), piece("a", 2, "34")],
            "an incomplete attachment",
        ),
        (vec![header("x")], "in the wrong order"),
    ] {
        let items = [start(), rest].concat();
        for path in [dir.path().to_owned(), dir.path().join("new/export")] {
            let error = export(&path, &items).unwrap_err();
            assert!(error.ends_with(cause), "{error}");
            assert!(names(dir.path()).is_empty());
        }
    }
}

#[test]
fn a_directory_that_is_not_empty_is_left_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let (_, page) = export(dir.path(), &everything("first")).unwrap();
    let error = export(dir.path(), &everything("second")).unwrap_err();
    assert!(error.contains("is not empty"), "{error}");
    assert_eq!(fs::read_to_string(dir.path().join("index.html")).unwrap(), page);
    assert_eq!(names(&dir.path().join("attachments")).len(), 2);
}

#[test]
fn an_archive_has_the_same_files_in_the_chosen_language_and_a_limit() {
    let archive = |language, bytes_max| {
        let mut writer = Writer::new(Archive::new(bytes_max), language)?;
        everything("x").iter().try_for_each(|item| writer.add(item))?;
        writer.finish()?.0.into_bytes()
    };
    for (language, heading) in [
        (Language::De, "Wird 30 Tage lang aufbewahrt"),
        (Language::Fr, "Qui a lu vos données"),
    ] {
        let mut zip =
            zip::ZipArchive::new(std::io::Cursor::new(archive(language, 1 << 20).unwrap())).unwrap();
        let mut read = |name| std::io::read_to_string(zip.by_name(name).unwrap()).unwrap();
        let page = read("index.html");
        assert!(
            page.contains(heading) && page.contains(language.text("translated")) && !page.contains("Your ")
        );
        assert_eq!(
            (
                read("attachments/0002-file").as_str(),
                read("data.jsonl").lines().count()
            ),
            ("5678", 12)
        );
    }
    let error = archive(Language::En, 4_000).unwrap_err().to_string();
    assert!(error.contains("too large for a download"), "{error}");
}
