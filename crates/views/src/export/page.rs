//! Assembles `index.html`. Each section is collected in a scratch file, so items may arrive in any order and
//! memory does not grow.

use std::io::{self, BufWriter, Seek as _, Write};

use eunoe_client::types::{ExportHeader, ExportSummary};
use maud::{DOCTYPE, Html, html};

use super::facts;
use super::html::details;
use super::store::{Store, flushed};
use crate::language::Language;
use crate::page::html::{inline, non_empty, render_head};

pub(crate) const STYLE: &str = include_str!("page.css");

/// A section whose length has no limit.
#[derive(Clone, Copy)]
pub(super) enum Section {
    Consents,
    Attributes,
    Cases,
    AutomatedDecisions,
    Conversations,
    Uploads,
    Accesses,
}

const SECTIONS: usize = 7;

/// Returns the titles, in the order of [`Section`].
fn titles(l: Language) -> [&'static str; SECTIONS] {
    [
        l.text("choices"),
        l.text("details_stored"),
        l.text("requests"),
        l.text("automated"),
        l.text("your_conversations"),
        l.text("uploads"),
        l.text("readers"),
    ]
}

/// The sections that are collected so far.
pub(super) struct Page<S: Store> {
    language: Language,
    sections: [Option<BufWriter<S::File>>; SECTIONS],
}

enum Body<File: Write> {
    Html(Html),
    Collected(BufWriter<File>),
}

impl<S: Store> Page<S> {
    pub(super) fn new(language: Language) -> Self {
        Self {
            language,
            sections: Default::default(),
        }
    }

    /// Appends to a section.
    pub(super) fn add(&mut self, store: &mut S, section: Section, html: Html) -> io::Result<()> {
        let slot = &mut self.sections[section as usize];
        if slot.is_none() {
            *slot = Some(BufWriter::new(store.scratch()?));
        }
        slot.as_mut()
            .map_or(Ok(()), |file| file.write_all(html.into_string().as_bytes()))
    }

    /// Writes the whole page. The elements that enclose a collected section are opened and closed by hand,
    /// because it is copied from its file.
    pub(super) fn write(
        &mut self,
        out: &mut impl Write,
        header: &ExportHeader,
        counts: &ExportSummary,
    ) -> io::Result<()> {
        let l = self.language;
        let sections = self.take_sections(header, counts);
        let contents = html! {
            nav aria-label=(l.text("contents")) {
                ol {
                    @for (number, (title, _)) in sections.iter().enumerate() {
                        li { a href={ "#s" (number) } { (title) } }
                    }
                }
            }
        };
        let head = render_head(l.text("your_data"), STYLE);
        writeln!(
            out,
            "{}\n<html lang=\"{}\">\n{}\n<body>",
            DOCTYPE.into_string(),
            l.tag(),
            head.into_string()
        )?;
        writeln!(
            out,
            "{}\n{}\n<main>",
            introduction(l, header, counts).into_string(),
            contents.into_string()
        )?;
        for (number, (title, body)) in sections.into_iter().enumerate() {
            let heading = html! { h2 { (title) } };
            writeln!(out, "<section id=\"s{number}\">{}", heading.into_string())?;
            match body {
                Body::Html(html) => out.write_all(html.into_string().as_bytes())?,
                Body::Collected(collected) => {
                    let mut file = flushed(collected)?;
                    file.rewind()?;
                    io::copy(&mut file, out)?;
                }
            }
            writeln!(out, "</section>")?;
        }
        writeln!(out, "</main>\n</body>\n</html>")
    }

    fn take_sections(
        &mut self,
        header: &ExportHeader,
        counts: &ExportSummary,
    ) -> Vec<(&'static str, Body<S::File>)> {
        let l = self.language;
        let known = header.facts.clone().unwrap_or_default();
        let status = header
            .status
            .as_ref()
            .map(|status| facts::status(l, status))
            .unwrap_or_default();
        let fixed = [
            (l.text("responsible"), facts::controller(l, &known)),
            (l.text("why"), facts::purposes(l, &known)),
            (l.text("receivers"), facts::recipients(l, &known)),
            (l.text("how_long"), facts::retention(l, &known)),
            (l.text("rights"), facts::rights(l, &known)),
            (l.text("applies"), status),
        ];
        let mut sections: Vec<_> = fixed
            .into_iter()
            .filter_map(|(title, html)| Some((title, Body::Html(non_empty(html)?))))
            .collect();
        for (title, collected) in titles(l).into_iter().zip(std::mem::take(&mut self.sections)) {
            let none = || Body::Html(html! { p class="note" { (l.text("contains_none")) } });
            sections.push((title, collected.map_or_else(none, Body::Collected)));
        }
        sections.push((l.text("left_out"), Body::Html(omissions(l, header, counts))));
        sections
    }
}

fn introduction(l: Language, header: &ExportHeader, counts: &ExportSummary) -> Html {
    let scope = if header.portable {
        l.text("copy_portable")
    } else {
        l.text("copy_all")
    };
    let rows = [
        (l.text("your_reference"), inline(&header.subject)),
        (l.text("created"), l.time(header.time)),
        (l.text("conversations"), html! { (counts.conversations) }),
        (l.text("messages"), html! { (counts.messages) }),
        (l.text("files"), html! { (counts.attachments) }),
    ];
    html! {
        header {
            h1 { (l.text("your_data")) }
            p { (scope) " " (l.text("copy_files")) }
            (l.disclaimer())
            (details(rows))
        }
    }
}

fn omissions(l: Language, header: &ExportHeader, counts: &ExportSummary) -> Html {
    html! {
        ul {
            @if header.portable { li { (l.text("only_provided")) } }
            @for value in &header.left_out {
                li { @match value.as_str() {
                    "note" => (l.text("never_notes")),
                    "label" => (l.text("never_labels")),
                    "field" => (l.text("never_fields")),
                    "hold" => (l.text("never_holds")),
                    "audit_event" => (l.text("never_events")),
                    other => (l.with("never_other", &[html! { (other) }])),
                } }
            }
            li { (l.with("omitted", &[html! { (counts.omitted_parts) }])) }
            @if counts.waiting_erasures > 0 { li { (l.text("erasure_waits")) } }
            @if counts.accesses_unconfirmed { li { (l.text("reads_missing")) } }
            @for gap in &header.access_gaps { li { (l.gap(gap)) } }
            li { (l.text("others_numbered")) }
            li { (l.text("erased_missing")) }
            li { (l.text("other_systems_copy")) }
        }
    }
}
