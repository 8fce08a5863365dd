//! Writes the items of an export to its directory as they arrive.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::mem;
use std::path::Path;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::json_line;
use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{AttachmentPiece, Conversation, ExportHeader, ExportSummary, Message};
use maud::Markup;
use serde_json::{Value, json};

use super::attachments::Attachments;
use super::directory::{self, Directory};
use super::page::{Page, Section};
use super::{lines, records};

/// The files have these names until they are complete, because a killed process cannot remove them.
const PARTIAL_DATA: &str = "data.jsonl.partial";
const PARTIAL_PAGE: &str = "index.html.partial";

/// An export in progress. Dropping it removes what it wrote.
pub(super) struct Writer {
    data: BufWriter<File>,
    page: Page,
    attachments: Attachments,
    header: Option<ExportHeader>,
    /// The conversation that the next messages belong to.
    conversation: Conversation,
    counts: ExportSummary,
    has_summary: bool,
    /// Last, so that the files are closed before they are removed.
    directory: Directory,
}

impl Writer {
    /// Starts an export in a directory that is empty or missing.
    pub(super) fn create(path: &Path) -> Result<Self, Failure> {
        let mut directory = Directory::create(path)?;
        let data = directory.file(PARTIAL_DATA);
        Ok(Self {
            data: data.map_err(|error| directory.failure(&error))?,
            page: Page::default(),
            attachments: Attachments::default(),
            header: None,
            conversation: Conversation::default(),
            counts: ExportSummary::default(),
            has_summary: false,
            directory,
        })
    }

    /// Writes the next item.
    pub(super) fn add(&mut self, item: &Item) -> Result<(), Failure> {
        self.write(item).map_err(|error| self.directory.failure(&error))
    }

    /// Completes the export, and returns what it contains.
    pub(super) fn finish(mut self) -> Result<ExportSummary, Failure> {
        self.complete().map_err(|error| self.directory.failure(&error))?;
        Ok(self.counts)
    }

    fn complete(&mut self) -> io::Result<()> {
        let (Some(header), true) = (&self.header, self.has_summary) else {
            return Err(io::Error::other(
                "the cluster ended the export before its summary",
            ));
        };
        directory::sync(&mut self.data)?;
        let mut out = self.directory.file(PARTIAL_PAGE)?;
        mem::take(&mut self.page).write(&mut out, header, &self.counts)?;
        directory::sync(&mut out)?;
        self.directory.rename(PARTIAL_DATA, "data.jsonl")?;
        self.directory.rename(PARTIAL_PAGE, "index.html")?;
        self.directory.keep()
    }

    fn write(&mut self, item: &Item) -> io::Result<()> {
        if self.has_summary || self.header.is_none() != matches!(item, Item::Header(_)) {
            return Err(io::Error::other("the cluster sent the items in the wrong order"));
        }
        if !matches!(item, Item::Attachment(_)) {
            self.attachments.complete()?;
        }
        match item {
            Item::Header(header) => {
                self.header = Some(ExportHeader::clone(header));
                self.line("header", lines::header(header))
            }
            Item::NoticeShown(shown) => {
                self.line("notice_shown", lines::notice_shown(shown))?;
                self.show(Section::Consents, &records::notice_shown(shown))
            }
            Item::Decision(decision) => {
                self.line("decision", lines::decision(decision))?;
                self.show(Section::Consents, &records::decision(decision))
            }
            Item::Restriction(restriction) => {
                self.line("restriction", lines::restriction(restriction))?;
                self.show(Section::Consents, &records::restriction(restriction))
            }
            Item::AutomatedDecision(decision) => {
                self.line("automated_decision", lines::automated_decision(decision))?;
                self.show(
                    Section::AutomatedDecisions,
                    &records::automated_decision(decision),
                )
            }
            Item::Attribute(attribute) => {
                self.line("attribute", lines::attribute(attribute))?;
                self.show(Section::Attributes, &records::attribute(attribute))
            }
            Item::Case(case) => {
                self.line("case", lines::case(case))?;
                self.show(Section::Cases, &records::case(case))
            }
            Item::Access(access) => {
                self.line("access", lines::access(access))?;
                self.show(Section::Accesses, &records::access(access))
            }
            Item::Conversation(conversation) => {
                self.counts.conversations += 1;
                self.conversation.clone_from(conversation);
                self.line("conversation", lines::conversation(conversation))?;
                let subject = subject(self.header.as_ref());
                let shown = records::conversation(self.counts.conversations, conversation, subject);
                self.show(Section::Conversations, &shown)
            }
            Item::Message(message) => self.message(message),
            Item::Attachment(piece) => self.piece(piece),
            Item::Heartbeat(_) => Ok(()),
            Item::Summary(summary) => self.summary(*summary),
        }
    }

    fn message(&mut self, message: &Message) -> io::Result<()> {
        self.counts.messages += 1;
        let files = self.attachments.announce(message);
        let line = lines::message(&self.conversation, message, files);
        let shown = records::message(message, subject(self.header.as_ref()), files);
        self.line("message", line)?;
        self.show(Section::Conversations, &shown)
    }

    fn piece(&mut self, piece: &AttachmentPiece) -> io::Result<()> {
        let Some(upload) = self.attachments.add(&self.directory, piece)? else {
            return Ok(());
        };
        self.line(
            "upload",
            lines::attachment(&upload.attachment, Some(upload.file.as_str())),
        )?;
        self.show(Section::Uploads, &records::upload(&upload.file))
    }

    fn summary(&mut self, summary: ExportSummary) -> io::Result<()> {
        self.has_summary = true;
        self.counts.attachments = self.attachments.count();
        self.counts.omitted_parts = summary.omitted_parts;
        self.counts.accesses_unconfirmed = summary.accesses_unconfirmed;
        let mut counts = json!({
            "conversations": self.counts.conversations,
            "messages": self.counts.messages,
            "attachments": self.counts.attachments,
            "omitted_parts": summary.omitted_parts,
        });
        if summary.accesses_unconfirmed {
            counts["accesses_unconfirmed"] = true.into();
        }
        self.line("summary", counts)
    }

    fn line(&mut self, kind: &str, object: Value) -> io::Result<()> {
        writeln!(self.data, "{}", json_line(&lines::typed(kind, object)))
    }

    fn show(&mut self, section: Section, html: &Markup) -> io::Result<()> {
        self.page.add(&self.directory, section, html)
    }
}

fn subject(header: Option<&ExportHeader>) -> &str {
    header.map_or("", |header| header.subject.as_str())
}
