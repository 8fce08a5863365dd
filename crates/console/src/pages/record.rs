//! The record of processing activities, with the content of `eunoe ropa`.

use eunoe_cli_common::options::Global;
use eunoe_views::page::html as printable;
use eunoe_views::page::outline::Block;
use eunoe_views::page::wording::or_else;
use eunoe_views::queries::fetch_record;
use eunoe_views::ropa;
use maud::{Html, html};

use crate::problem::{Problem, ask};
use crate::widgets::{facts, table, text};

pub(crate) async fn page(global: &Global) -> Result<Html, Problem> {
    let outline = ropa::illustrated(&ask(fetch_record(global)).await?);
    let sections = outline
        .blocks
        .chunk_by(|_, next| !matches!(next, Block::Heading(_)));
    Ok(html! {
        p.actions { a.button.primary href="record.html" { "Download for printing" } }
        @for (index, blocks) in sections.enumerate() {
            section.card.even {
                @if index == 0 { h2 { (text(&outline.subtitle)) } }
                @for one in blocks { (block(one)) }
            }
        }
    })
}

/// Returns the name and the content of the page that `eunoe ropa -o` writes.
pub(crate) async fn file(global: &Global) -> Result<(String, String), Problem> {
    let outline = ropa::illustrated(&ask(fetch_record(global)).await?);
    Ok((
        "record-of-processing.html".to_owned(),
        printable::render(&outline),
    ))
}

fn block(block: &Block) -> Html {
    let cell = |value: &String| text(&or_else(value, "none"));
    match block {
        Block::Facts(all) => facts(all.iter().map(|(label, value)| (*label, cell(value)))),
        Block::Table(columns, rows) => table(columns, rows.iter().map(|row| row.iter().map(cell)), ""),
        // On a phone the map keeps a readable size, so it must scroll with the keyboard too.
        Block::Figure(picture) => {
            html! { div.map tabindex="0" role="group" aria-label="Data-flow map" { (picture) } }
        }
        Block::Heading(_)
        | Block::Subheading(_)
        | Block::Paragraph(_)
        | Block::List(_)
        | Block::Verbatim(_)
        | Block::PageBreak => printable::block(block),
    }
}
