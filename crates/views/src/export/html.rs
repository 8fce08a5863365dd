//! Turns untrusted text into HTML that shows it as text.

use maud::{Html, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::store::ATTACHMENTS;
use crate::language::Language;
use crate::page::html::{inline, non_empty, replace_controls};

/// The bytes of a file's name that a link encodes.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The extensions of files that a browser can open without running them. Some browsers ignore a link's
/// `download` attribute on a local page, so other files get no link.
const PASSIVE_EXTENSIONS: [&str; 21] = [
    "csv", "docx", "gif", "heic", "jpeg", "jpg", "m4a", "mov", "mp3", "mp4", "ods", "odt", "ogg", "pdf",
    "png", "pptx", "txt", "wav", "webp", "xlsx", "zip",
];

/// Formats text as a paragraph with its own direction and its line breaks. Direction controls are kept,
/// because their effect ends with the paragraph.
pub fn block(text: &str) -> Html {
    html! { @if !text.is_empty() { p class="text" dir="auto" { (replace_controls(text)) } } }
}

/// Separates items with commas.
pub(super) fn join(items: impl Iterator<Item = Html>) -> Html {
    html! {
        @for (index, item) in items.enumerate() {
            @if index > 0 { ", " }
            (item)
        }
    }
}

/// Formats texts within a line, separated by commas.
pub fn list(texts: &[String]) -> Html {
    join(texts.iter().map(|text| inline(text)))
}

/// Formats labels and their values, without those that are empty.
pub fn details<'a>(rows: impl IntoIterator<Item = (&'a str, Html)>) -> Html {
    html! {
        dl {
            @for (label, value) in rows {
                @if let Some(value) = non_empty(value) { dt { (label) } dd { (value) } }
            }
        }
        "\n"
    }
}

/// Formats a heading and its [`details`].
pub(super) fn card<'a>(heading: Html, rows: impl IntoIterator<Item = (&'a str, Html)>) -> Html {
    html! { div class="card" { h3 { (heading) } (details(rows)) } "\n" }
}

/// Formats the path of a saved attachment, as a link if opening it runs nothing.
pub(super) fn attachment(l: Language, file: &str) -> Html {
    let shown = inline(&format!("{ATTACHMENTS}/{file}"));
    let extension = file
        .rsplit_once('.')
        .map(|(_, extension)| extension.to_ascii_lowercase());
    if !extension.is_some_and(|extension| PASSIVE_EXTENSIONS.contains(&extension.as_str())) {
        return html! { (shown) " " (l.text("trust_sender")) };
    }
    let target = format!("{ATTACHMENTS}/{}", utf8_percent_encode(file, ENCODED));
    html! { a href=(target) download { (shown) } }
}
