//! Formats a report for a terminal. Further lines of a value are indented, so that a user's text cannot pose
//! as a heading or a label.

use eunoe_cli_common::output::printable;

use super::outline::{Block, Outline};
use super::wording::or_else;

/// Returns the whole report, without a final line feed.
pub fn render(outline: &Outline) -> String {
    let mut parts = vec![format!("{}: {}", outline.title, printable(&outline.subtitle))];
    parts.extend(outline.blocks.iter().filter_map(block));
    parts.join("\n\n")
}

fn block(block: &Block) -> Option<String> {
    let lines: Vec<String> = match block {
        Block::Heading(text) => {
            let text = printable(text);
            let rule = "-".repeat(text.chars().count());
            vec![text, rule]
        }
        Block::Subheading(text) => vec![printable(text)],
        Block::Paragraph(text) | Block::Verbatim(text) => vec![indented("  ", text)],
        Block::Facts(facts) => aligned(facts.iter().map(|(label, value)| (*label, value))),
        Block::Table(columns, rows) => {
            let row = |row: &Vec<String>| aligned(columns.iter().copied().zip(row)).join("\n");
            vec![rows.iter().map(row).collect::<Vec<_>>().join("\n\n")]
        }
        Block::List(items) => items.iter().map(|item| indented("  - ", item)).collect(),
        Block::Figure(_) | Block::PageBreak => return None,
    };
    Some(lines.join("\n"))
}

fn aligned<'a>(facts: impl Iterator<Item = (&'static str, &'a String)>) -> Vec<String> {
    let facts: Vec<_> = facts.collect();
    let width = facts.iter().map(|(label, _)| label.len()).max().unwrap_or(0);
    let lines = facts.into_iter();
    lines
        .map(|(label, value)| indented(&format!("  {label:width$}  "), &or_else(value, "none")))
        .collect()
}

/// Puts `prefix` before the first line of `text`, and as many spaces before the others.
pub fn indented(prefix: &str, text: &str) -> String {
    let separator = format!("\n{}", " ".repeat(prefix.chars().count()));
    let lines: Vec<String> = text.lines().map(printable).collect();
    format!("{prefix}{}", lines.join(&separator))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_aligned_and_cannot_start_a_line() {
        let mut outline = Outline::new("Title", "a\nb");
        outline.facts([("Name", "x\r\nDPO\u{1b}".to_owned()), ("Contact", String::new())]);
        assert_eq!(
            render(&outline),
            "Title: a\\nb\n\n  Name     x\n           DPO\\u{1b}\n  Contact  none"
        );
    }
}
