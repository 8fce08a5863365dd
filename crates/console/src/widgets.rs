//! The parts that the pages are built from. Each one takes unescaped text.

use eunoe_client::types::Timestamp;
use eunoe_views::page::html::inert;
use eunoe_views::page::wording::{capitalized, date};
use maud::{Html, html};

/// The colour of a badge. Its text always carries the meaning too.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tone {
    Bad,
    Warn,
    Good,
    Plain,
}

impl Tone {
    /// Returns its class in the style sheet.
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Bad => "bad",
            Self::Warn => "warn",
            Self::Good => "good",
            Self::Plain => "neutral",
        }
    }
}

pub(super) fn badge(tone: Tone, label: &str) -> Html {
    html! { span class={ "badge " (tone.class()) } { (inert(label)) } }
}

/// Shows a text that someone else wrote. Its writing direction does not affect its neighbours.
pub(super) fn text(value: &str) -> Html {
    html! { bdi { (inert(value)) } }
}

/// Shows a second, quieter line in a cell, unless it is empty.
pub(super) fn aside(value: &str) -> Html {
    html! { @if !value.is_empty() { small { (text(value)) } } }
}

/// Shows an id or an address.
pub(super) fn code(value: &str) -> Html {
    html! { code { (inert(value)) } }
}

/// Shows a text in which backticks enclose commands.
pub(super) fn prose(value: &str) -> Html {
    html! {
        @for (index, part) in value.split('`').enumerate() {
            @if index % 2 == 1 { (code(part)) } @else { (inert(part)) }
        }
    }
}

/// Shows a line of the command line's output as a sentence.
pub(super) fn sentence(line: &str) -> Html {
    prose(&format!("{}.", capitalized(line).trim_end_matches('.')))
}

/// Converts the name of an enum value, such as `LEGAL_CLAIMS`, to words.
pub(super) fn words(name: &str) -> String {
    capitalized(&name.to_lowercase().replace('_', " "))
}

/// Joins ids with commas, or returns "none".
pub(super) fn ids(ids: &[impl ToString]) -> String {
    match ids {
        [] => "none".to_owned(),
        ids => Vec::from_iter(ids.iter().map(ToString::to_string)).join(", "),
    }
}

/// Shows a time, or nothing if it is not set.
pub(super) fn time(time: Option<Timestamp>) -> Html {
    html! { @if let Some(time) = time { time datetime=(Timestamp { nanos: 0, ..time }) { (date(time)) } } }
}

pub(super) fn card(title: &str, content: Html) -> Html {
    html! { section.card { h2 { (inert(title)) } (content) } }
}

/// Shows labels with their values.
pub(super) fn facts<'a>(facts: impl IntoIterator<Item = (&'a str, Html)>) -> Html {
    html! { dl.facts { @for (label, value) in facts { div { dt { (label) } dd { (value) } } } } }
}

/// Shows a table, or the sentence `if_empty` if there are no rows. On a phone, each row becomes a list of
/// labelled values. The roles keep it a table for screen readers.
pub(super) fn table<Row: IntoIterator<Item = Html>>(
    columns: &[&str],
    rows: impl IntoIterator<Item = Row>,
    if_empty: &str,
) -> Html {
    let rows = Vec::from_iter(rows);
    if rows.is_empty() {
        return html! { p.empty { (prose(if_empty)) } };
    }
    html! {
        table role="table" {
            thead {
                tr role="row" { @for column in columns { th role="columnheader" scope="col" { (column) } } }
            }
            tbody {
                @for row in rows {
                    tr role="row" {
                        @for (column, cell) in columns.iter().zip(row) {
                            td role="cell" data-label=(column) { div { (cell) } }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_stays_text_in_every_widget() {
        let hostile = "`<img src=x>`<img>\u{202e}";
        for markup in [
            badge(Tone::Bad, hostile),
            aside(hostile),
            sentence(hostile),
            card(hostile, text(hostile)),
            table(&["Name"], [[code(hostile)]], ""),
        ] {
            let markup = markup.into_string();
            assert!(
                !markup.contains("<img") && !markup.contains('\u{202e}'),
                "{markup}"
            );
        }
    }
}
