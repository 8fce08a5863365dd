//! The content of a report. Texts stay unescaped here, so that each output form escapes them in one place.

use maud::Html;

/// A part of a report.
pub enum Block {
    /// The heading of a section.
    Heading(String),
    /// A heading within a section.
    Subheading(String),
    /// Running text.
    Paragraph(String),
    /// Labels with their values.
    Facts(Vec<(&'static str, String)>),
    /// Column titles, and at least one row.
    Table(&'static [&'static str], Vec<Vec<String>>),
    /// A bulleted list.
    List(Vec<String>),
    /// Text that keeps its line breaks, such as a draft.
    Verbatim(String),
    /// An SVG picture, which a terminal omits.
    Figure(Html),
    /// Starts a new page in print.
    PageBreak,
}

/// A report.
pub struct Outline {
    /// The report's title.
    pub title: &'static str,
    /// The line below the title.
    pub subtitle: String,
    /// The content, in order.
    pub blocks: Vec<Block>,
}

impl Outline {
    pub(crate) fn new(title: &'static str, subtitle: impl Into<String>) -> Self {
        Self {
            title,
            subtitle: subtitle.into(),
            blocks: Vec::new(),
        }
    }

    pub(crate) fn heading(&mut self, text: &str) {
        self.blocks.push(Block::Heading(text.to_owned()));
    }

    /// Adds a heading at the top of a new page.
    pub(crate) fn chapter(&mut self, text: &str) {
        self.blocks.push(Block::PageBreak);
        self.heading(text);
    }

    pub(crate) fn subheading(&mut self, text: &str) {
        self.blocks.push(Block::Subheading(text.to_owned()));
    }

    pub(crate) fn paragraph(&mut self, text: &str) {
        self.blocks.push(Block::Paragraph(text.to_owned()));
    }

    pub(crate) fn verbatim(&mut self, text: &str) {
        self.blocks.push(Block::Verbatim(text.to_owned()));
    }

    pub(crate) fn facts(&mut self, facts: impl IntoIterator<Item = (&'static str, String)>) {
        self.blocks.push(Block::Facts(facts.into_iter().collect()));
    }

    pub(crate) fn list(&mut self, items: impl IntoIterator<Item = impl Into<String>>) {
        let items = items.into_iter().map(Into::into);
        self.blocks.push(Block::List(items.collect()));
    }

    /// Adds a table, or the sentence `if_empty` if there are no rows.
    pub(crate) fn table<const N: usize>(
        &mut self,
        columns: &'static [&'static str; N],
        rows: impl IntoIterator<Item = [String; N]>,
        if_empty: &str,
    ) {
        let rows: Vec<Vec<String>> = rows.into_iter().map(Vec::from).collect();
        if rows.is_empty() {
            self.paragraph(if_empty);
        } else {
            self.blocks.push(Block::Table(columns, rows));
        }
    }
}
