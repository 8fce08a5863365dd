//! Writes the items of an export to its store as they arrive.

use std::io::{self, BufWriter, Write as _};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::json_line;
use eunoe_client::Client;
use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{
    AttachmentPiece, Conversation, ExportHeader, ExportSubjectRequest, ExportSummary, Message,
};
use maud::Html;
use serde_json::{Value, json};

use super::attachments::Attachments;
use super::page::{Page, Section};
use super::store::{Store, flushed};
use super::{lines, records};
use crate::language::Language;

const DATA: &str = "data.jsonl";
const PAGE: &str = "index.html";

/// An export in progress. Dropping it removes what it wrote.
pub struct Writer<S: Store> {
    language: Language,
    data: BufWriter<S::File>,
    page: Page<S>,
    attachments: Attachments<S>,
    header: Option<ExportHeader>,
    /// The conversation that the next messages belong to.
    conversation: Conversation,
    counts: ExportSummary,
    has_summary: bool,
    /// Last, so that the files are closed before they are removed.
    store: S,
}

impl<S: Store> Writer<S> {
    /// Starts an export whose page is in this language.
    pub fn new(mut store: S, language: Language) -> Result<Self, Failure> {
        let data = store.create(DATA).map_err(|error| store.failure(&error))?;
        Ok(Self {
            language,
            data: BufWriter::new(data),
            page: Page::new(language),
            attachments: Attachments::new(),
            header: None,
            conversation: Conversation::default(),
            counts: ExportSummary::default(),
            has_summary: false,
            store,
        })
    }

    /// Requests the export, and writes all its items.
    pub async fn receive(&mut self, client: &Client, request: ExportSubjectRequest) -> Result<(), Failure> {
        let mut stream = client.export_subject(request).await?;
        while let Some(response) = stream.next().await? {
            // Dropping an item of a newer cluster would make the export incomplete.
            let unknown =
                || Failure::local("the export has an item that this version cannot read: upgrade eunoe");
            self.add(&response.item.ok_or_else(unknown)?)?;
        }
        Ok(())
    }

    /// Writes the next item.
    pub(super) fn add(&mut self, item: &Item) -> Result<(), Failure> {
        self.write(item).map_err(|error| self.store.failure(&error))
    }

    /// Completes the export, and returns its store and what it contains.
    pub fn finish(self) -> Result<(S, ExportSummary), Failure> {
        let Self {
            data,
            mut page,
            header,
            counts,
            has_summary,
            mut store,
            ..
        } = self;
        let complete = |store: &mut S| {
            let header = header.filter(|_| has_summary);
            let header =
                header.ok_or_else(|| io::Error::other("the cluster ended the export before its summary"))?;
            store.close(DATA, flushed(data)?)?;
            let mut out = BufWriter::new(store.create(PAGE)?);
            page.write(&mut out, &header, &counts)?;
            store.close(PAGE, flushed(out)?)?;
            store.keep()
        };
        complete(&mut store).map_err(|error| store.failure(&error))?;
        Ok((store, counts))
    }

    fn write(&mut self, item: &Item) -> io::Result<()> {
        if self.has_summary || self.header.is_none() != matches!(item, Item::Header(_)) {
            return Err(io::Error::other("the cluster sent the items in the wrong order"));
        }
        if !matches!(item, Item::Attachment(_)) {
            self.attachments.complete(&mut self.store)?;
        }
        match item {
            Item::Header(header) => {
                self.header = Some(ExportHeader::clone(header));
                self.line("header", lines::header(header))
            }
            Item::NoticeShown(shown) => {
                self.line("notice_shown", lines::notice_shown(shown))?;
                self.show(Section::Consents, records::notice_shown(self.language, shown))
            }
            Item::Decision(decision) => {
                self.line("decision", lines::decision(decision))?;
                self.show(Section::Consents, records::decision(self.language, decision))
            }
            Item::Restriction(restriction) => {
                self.line("restriction", lines::restriction(restriction))?;
                self.show(
                    Section::Consents,
                    records::restriction(self.language, restriction),
                )
            }
            Item::AutomatedDecision(decision) => {
                self.line("automated_decision", lines::automated_decision(decision))?;
                self.show(
                    Section::AutomatedDecisions,
                    records::automated_decision(self.language, decision),
                )
            }
            Item::Attribute(attribute) => {
                self.line("attribute", lines::attribute(attribute))?;
                self.show(Section::Attributes, records::attribute(self.language, attribute))
            }
            Item::Case(case) => {
                self.line("case", lines::case(case))?;
                self.show(Section::Cases, records::case(self.language, case))
            }
            Item::Access(access) => {
                self.line("access", lines::access(access))?;
                self.show(Section::Accesses, records::access(self.language, access))
            }
            Item::Conversation(conversation) => {
                self.counts.conversations += 1;
                self.conversation.clone_from(conversation);
                self.line("conversation", lines::conversation(conversation))?;
                let subject = subject(self.header.as_ref());
                let shown =
                    records::conversation(self.language, self.counts.conversations, conversation, subject);
                self.show(Section::Conversations, shown)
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
        let shown = records::message(self.language, message, subject(self.header.as_ref()), files);
        self.line("message", line)?;
        self.show(Section::Conversations, shown)
    }

    fn piece(&mut self, piece: &AttachmentPiece) -> io::Result<()> {
        let Some(upload) = self.attachments.add(&mut self.store, piece)? else {
            return Ok(());
        };
        self.line(
            "upload",
            lines::attachment(&upload.attachment, Some(upload.file.as_str())),
        )?;
        self.show(Section::Uploads, records::upload(self.language, &upload.file))
    }

    /// The gaps of the access ledger that the export names.
    pub fn access_gaps(&self) -> &[eunoe_client::accountability_types::LedgerGap] {
        self.header.as_ref().map_or(&[], |header| &header.access_gaps)
    }

    fn summary(&mut self, summary: ExportSummary) -> io::Result<()> {
        self.has_summary = true;
        self.counts.attachments = self.attachments.count();
        self.counts.omitted_parts = summary.omitted_parts;
        self.counts.accesses_unconfirmed = summary.accesses_unconfirmed;
        self.counts.waiting_erasures = summary.waiting_erasures;
        let mut counts = json!({
            "conversations": self.counts.conversations,
            "messages": self.counts.messages,
            "attachments": self.counts.attachments,
            "omitted_parts": summary.omitted_parts,
        });
        if summary.accesses_unconfirmed {
            counts["accesses_unconfirmed"] = true.into();
        }
        if summary.waiting_erasures > 0 {
            counts["waiting_erasures"] = summary.waiting_erasures.into();
        }
        self.line("summary", counts)
    }

    fn line(&mut self, kind: &str, object: Value) -> io::Result<()> {
        writeln!(self.data, "{}", json_line(&lines::typed(kind, object)))
    }

    fn show(&mut self, section: Section, html: Html) -> io::Result<()> {
        self.page.add(&mut self.store, section, html)
    }
}

fn subject(header: Option<&ExportHeader>) -> &str {
    header.map_or("", |header| header.subject.as_str())
}
