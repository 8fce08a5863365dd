//! Formats a report as a printable page without scripts or external assets.

use maud::{DOCTYPE, Html, html};

use super::outline::{Block, Outline};
use super::wording::or_else;

const STYLE: &str = include_str!("page.css");
const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";

/// Replaces control characters and those that XML forbids. It does not escape markup, which `maud` does.
pub fn replace_controls(text: &str) -> String {
    let is_unsafe =
        |c: char| (c.is_control() && !matches!(c, '\n' | '\t')) || matches!(c, '\u{fffe}' | '\u{ffff}');
    text.replace("\r\n", "\n").replace(is_unsafe, "\u{fffd}")
}

/// Like [`replace_controls`], and also replaces the characters that could reverse the text around them.
pub fn inert(text: &str) -> String {
    let directs = |c: char| matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    replace_controls(text).replace(directs, "\u{fffd}")
}

/// Formats text within a line. Characters that could end its isolation or reverse it are replaced.
pub fn inline(text: &str) -> Html {
    html! { @if !text.is_empty() { bdi { (inert(text)) } } }
}

/// Returns `None` for HTML without any content, so that its label or frame can be left out too.
pub fn non_empty(html: Html) -> Option<Html> {
    let escaped = html.into_string();
    (!escaped.is_empty()).then(|| Html::from_already_escaped(escaped))
}

/// Returns the head of a page that runs no script and loads nothing. `style` is not escaped.
pub fn render_head(title: &str, style: &'static str) -> Html {
    html! {
        head {
            meta charset="utf-8";
            meta http-equiv="Content-Security-Policy" content=(CONTENT_SECURITY_POLICY);
            meta name="referrer" content="no-referrer";
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) }
            style { (Html::from_already_escaped_const(style)) }
        }
    }
}

/// Returns the whole page.
pub fn render(outline: &Outline) -> String {
    let subtitle = inert(&outline.subtitle);
    let title = format!("{}: {subtitle}", outline.title);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (render_head(&title, STYLE))
            body {
                header {
                    h1 { (outline.title) }
                    p { (subtitle) }
                }
                main {
                    @for one in &outline.blocks { (block(one)) "\n" }
                }
            }
        }
    };
    page.into_string() + "\n"
}

/// Returns one part of a page.
pub fn block(block: &Block) -> Html {
    match block {
        Block::Heading(text) => html! { h2 { (inert(text)) } },
        Block::Subheading(text) => html! { h3 { (inert(text)) } },
        Block::Paragraph(text) => html! { p { (inert(text)) } },
        Block::Facts(facts) => html! {
            table class="facts" {
                @for fact in facts {
                    tr { th scope="row" { (fact.0) } (cell(&fact.1)) }
                }
            }
        },
        Block::Table(columns, rows) => html! {
            table {
                thead { tr { @for column in columns.iter() { th scope="col" { (column) } } } }
                tbody {
                    @for row in rows {
                        tr { @for value in row { (cell(value)) } }
                    }
                }
            }
        },
        Block::List(items) => html! { ul { @for item in items { li { (inert(item)) } } } },
        Block::Verbatim(text) => html! { div class="verbatim" { (inert(text)) } },
        Block::Figure(picture) => html! { figure { (picture) } },
        Block::PageBreak => html! { div class="break" {} },
    }
}

fn cell(value: &str) -> Html {
    html! { td { (inert(&or_else(value, "none"))) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_is_empty_and_an_empty_table_is_a_sentence() {
        let mut outline = Outline::new("Title", "");
        outline.facts([("Label", " ".to_owned())]);
        outline.table(&["Column"], [], "None recorded.");
        let page = render(&outline);
        assert!(page.contains("<td>none</td>"), "{page}");
        assert!(page.contains("<p>None recorded.</p>") && !page.contains("Column"));
    }

    #[test]
    fn only_empty_html_is_left_out_and_the_rest_is_escaped_once() {
        assert!(non_empty(inline("")).is_none());
        let kept = non_empty(inline("<a>")).map(Html::into_string);
        assert_eq!(kept.as_deref(), Some("<bdi>&lt;a&gt;</bdi>"));
    }

    #[test]
    fn line_breaks_and_joiners_are_kept_and_controls_are_replaced() {
        assert_eq!(inert("a\r\nb\u{200d}\t"), "a\nb\u{200d}\t");
        assert_eq!(inert("\0\u{1b}\u{202e}\u{2067}\u{ffff}"), "\u{fffd}".repeat(5));
    }
}
