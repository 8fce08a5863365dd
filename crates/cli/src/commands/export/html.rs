//! Turns untrusted text into HTML that shows it as text.

use eunoe_client::types::Timestamp;
use eunoe_views::page::html::{inert, replace_controls};
use eunoe_views::page::wording::date;
use maud::{Markup, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::directory::ATTACHMENTS;
use super::lines::name_value;

/// The bytes of a file's name that a link encodes.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The extensions of files that a browser can open without running them. Some browsers ignore a link's
/// `download` attribute on a local page, so other files get no link.
const PASSIVE_EXTENSIONS: [&str; 21] = [
    "csv", "docx", "gif", "heic", "jpeg", "jpg", "m4a", "mov", "mp3", "mp4", "ods", "odt", "ogg", "pdf",
    "png", "pptx", "txt", "wav", "webp", "xlsx", "zip",
];

/// Formats text within a line. Characters that could end its isolation or reverse it are replaced.
pub(super) fn inline(text: &str) -> Markup {
    html! { @if !text.is_empty() { bdi { (inert(text)) } } }
}

/// Formats text as a paragraph with its own direction and its line breaks. Direction controls are kept,
/// because their effect ends with the paragraph.
pub(super) fn block(text: &str) -> Markup {
    html! { @if !text.is_empty() { p class="text" dir="auto" { (replace_controls(text)) } } }
}

/// Separates items with commas.
pub(super) fn join(items: impl Iterator<Item = Markup>) -> Markup {
    html! {
        @for (index, item) in items.enumerate() {
            @if index > 0 { ", " }
            (item)
        }
    }
}

/// Formats texts within a line, separated by commas.
pub(super) fn list(texts: &[String]) -> Markup {
    join(texts.iter().map(|text| inline(text)))
}

/// Formats a time to the minute.
pub(super) fn time(time: Option<Timestamp>) -> Markup {
    let Some(time) = time else {
        return Markup::default();
    };
    let exact = Timestamp { nanos: 0, ..time }.to_string();
    html! { time datetime=(exact) { (date(time)) } }
}

/// Formats the name of an enum value as lower-case words. The unspecified value is empty.
pub(super) fn words<E: TryFrom<i32>>(value: i32, name_of: fn(&E) -> &'static str, prefix: &str) -> Markup {
    let name = name_value(value, name_of, prefix).unwrap_or_default();
    html! { (name.to_lowercase().replace('_', " ")) }
}

/// Formats labels and their values, without those that are empty.
pub(super) fn details(rows: &[(&str, Markup)]) -> Markup {
    html! {
        dl {
            @for (label, value) in rows {
                @if !value.0.is_empty() { dt { (label) } dd { (value) } }
            }
        }
        "\n"
    }
}

/// Formats a heading and its [`details`].
pub(super) fn card(heading: Markup, rows: &[(&str, Markup)]) -> Markup {
    html! { div class="card" { h3 { (heading) } (details(rows)) } "\n" }
}

/// Formats the path of a saved attachment, as a link if opening it runs nothing.
pub(super) fn attachment(file: &str) -> Markup {
    let shown = inline(&format!("{ATTACHMENTS}/{file}"));
    let extension = file
        .rsplit_once('.')
        .map(|(_, extension)| extension.to_ascii_lowercase());
    if !extension.is_some_and(|extension| PASSIVE_EXTENSIONS.contains(&extension.as_str())) {
        return html! { (shown) " (open it only if you trust its sender)" };
    }
    let target = format!("{ATTACHMENTS}/{}", utf8_percent_encode(file, ENCODED));
    html! { a href=(target) download { (shown) } }
}
