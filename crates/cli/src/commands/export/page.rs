//! Assembles `index.html`. Each section is collected in a scratch file, so items may arrive in any order and
//! memory does not grow.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write as _};

use eunoe_client::types::{ExportHeader, ExportSummary};
use eunoe_views::page::html::render_head;
use maud::{DOCTYPE, Markup, html};

use super::directory::Directory;
use super::facts;
use super::html::{details, inline, time};

const STYLE: &str = include_str!("page.css");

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

/// The titles, in the order of [`Section`].
const TITLES: [&str; 7] = [
    "Your consents and choices",
    "Details stored about you",
    "Your requests",
    "Automated decisions",
    "Your conversations",
    "Files that were uploaded but not sent",
    "Who read your data",
];

/// The sections that are collected so far.
#[derive(Default)]
pub(super) struct Page {
    sections: [Option<BufWriter<File>>; TITLES.len()],
}

enum Body {
    Html(Markup),
    Collected(BufWriter<File>),
}

impl Page {
    /// Appends to a section.
    pub(super) fn add(&mut self, directory: &Directory, section: Section, html: &Markup) -> io::Result<()> {
        let slot = &mut self.sections[section as usize];
        if slot.is_none() {
            *slot = Some(directory.scratch()?);
        }
        slot.as_mut()
            .map_or(Ok(()), |file| file.write_all(html.0.as_bytes()))
    }

    /// Writes the whole page. The elements that enclose a collected section are opened and closed by hand,
    /// because it is copied from its file.
    pub(super) fn write(
        self,
        out: &mut BufWriter<File>,
        header: &ExportHeader,
        counts: &ExportSummary,
    ) -> io::Result<()> {
        let sections = self.into_sections(header, counts);
        let contents = html! {
            nav aria-label="Contents" {
                ol {
                    @for (number, (title, _)) in sections.iter().enumerate() {
                        li { a href={ "#s" (number) } { (title) } }
                    }
                }
            }
        };
        let head = render_head("Your personal data", STYLE);
        writeln!(out, "{}\n<html lang=\"en\">\n{}\n<body>", DOCTYPE.0, head.0)?;
        writeln!(out, "{}\n{}\n<main>", introduction(header, counts).0, contents.0)?;
        for (number, (title, body)) in sections.into_iter().enumerate() {
            let heading = html! { h2 { (title) } };
            writeln!(out, "<section id=\"s{number}\">{}", heading.0)?;
            match body {
                Body::Html(html) => out.write_all(html.0.as_bytes())?,
                Body::Collected(collected) => {
                    let mut file = collected.into_inner().map_err(io::IntoInnerError::into_error)?;
                    file.rewind()?;
                    io::copy(&mut file, out)?;
                }
            }
            writeln!(out, "</section>")?;
        }
        writeln!(out, "</main>\n</body>\n</html>")
    }

    fn into_sections(self, header: &ExportHeader, counts: &ExportSummary) -> Vec<(&'static str, Body)> {
        let known = header.facts.clone().unwrap_or_default();
        let status = header.status.as_ref().map(facts::status).unwrap_or_default();
        let fixed = [
            ("Who is responsible", facts::controller(&known)),
            ("Why your data is used", facts::purposes(&known)),
            (
                "Who receives it, and where it is stored",
                facts::recipients(&known),
            ),
            ("How long it is kept", facts::retention(&known)),
            ("Your rights", facts::rights(&known)),
            ("What applies to you now", status),
        ];
        let fixed = fixed.into_iter().filter(|(_, html)| !html.0.is_empty());
        let mut sections: Vec<_> = fixed.map(|(title, html)| (title, Body::Html(html))).collect();
        for (title, collected) in TITLES.into_iter().zip(self.sections) {
            let none = || Body::Html(html! { p class="note" { "This copy contains none." } });
            sections.push((title, collected.map_or_else(none, Body::Collected)));
        }
        sections.push(("What is left out, and why", Body::Html(omissions(header, counts))));
        sections
    }
}

fn introduction(header: &ExportHeader, counts: &ExportSummary) -> Markup {
    let scope = if header.portable {
        "the data that you provided to this chat system under a consent or a contract (GDPR Art. 20)"
    } else {
        "the data that this chat system stores about you (GDPR Art. 15)"
    };
    let rows = [
        ("Your reference", inline(&header.subject)),
        ("Created", time(header.time)),
        ("Conversations", html! { (counts.conversations) }),
        ("Messages", html! { (counts.messages) }),
        ("Files", html! { (counts.attachments) }),
    ];
    html! {
        header {
            h1 { "Your personal data" }
            p {
                "This is a copy of " (scope) ". The file data.jsonl has the same data in a form that "
                "programs can read, and your files are in the directory attachments."
            }
            (details(&rows))
        }
    }
}

fn omissions(header: &ExportHeader, counts: &ExportSummary) -> Markup {
    html! {
        ul {
            @if header.portable {
                li {
                    "This copy has only what you provided under a consent or a contract. For the rest, ask "
                    "for access to all your data."
                }
            }
            li {
                "Parts of messages that are left out because they are also another person's data "
                "(GDPR Art. 15(4)): " (counts.omitted_parts) "."
            }
            @if counts.accesses_unconfirmed {
                li { "The latest reads of your data may be missing, because a server did not respond." }
            }
            li { "Other people appear as a role and a number, to protect their privacy." }
            li { "Content that was erased, removed or has expired cannot be shown." }
            li { "Data in the company's other systems is not part of this copy." }
        }
    }
}
