//! The content of a report. Texts stay unescaped here, so that each output form escapes them in one place.

use maud::Markup;

/// A part of a report.
pub enum Block {
    Heading(String),
    Subheading(String),
    Paragraph(String),
    /// Labels with their values.
    Facts(Vec<(&'static str, String)>),
    /// Column titles, and at least one row.
    Table(&'static [&'static str], Vec<Vec<String>>),
    List(Vec<String>),
    /// Text that keeps its line breaks, such as a draft.
    Verbatim(String),
    /// An SVG picture, which a terminal omits.
    Figure(Markup),
    /// Starts a new page in print.
    PageBreak,
}

/// A report.
pub struct Outline {
    pub title: &'static str,
    pub subtitle: String,
    pub blocks: Vec<Block>,
}

impl Outline {
    pub fn new(title: &'static str, subtitle: impl Into<String>) -> Self {
        Self {
            title,
            subtitle: subtitle.into(),
            blocks: Vec::new(),
        }
    }

    pub fn heading(&mut self, text: &str) {
        self.blocks.push(Block::Heading(text.to_owned()));
    }

    /// Adds a heading at the top of a new page.
    pub fn chapter(&mut self, text: &str) {
        self.blocks.push(Block::PageBreak);
        self.heading(text);
    }

    pub fn subheading(&mut self, text: &str) {
        self.blocks.push(Block::Subheading(text.to_owned()));
    }

    pub fn paragraph(&mut self, text: &str) {
        self.blocks.push(Block::Paragraph(text.to_owned()));
    }

    pub fn verbatim(&mut self, text: &str) {
        self.blocks.push(Block::Verbatim(text.to_owned()));
    }

    pub fn facts(&mut self, facts: impl IntoIterator<Item = (&'static str, String)>) {
        self.blocks.push(Block::Facts(facts.into_iter().collect()));
    }

    pub fn list(&mut self, items: impl IntoIterator<Item = impl Into<String>>) {
        let items = items.into_iter().map(Into::into);
        self.blocks.push(Block::List(items.collect()));
    }

    /// Adds a table, or the sentence `if_empty` if there are no rows.
    pub fn table<const N: usize>(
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
