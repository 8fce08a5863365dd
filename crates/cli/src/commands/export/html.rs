//! Turns untrusted text into HTML that shows it as text.

use eunoe_cli_common::json::short;
use eunoe_client::types::Timestamp;

use super::directory::ATTACHMENTS;

/// The extensions of files that a browser can open without running them. Some browsers ignore a link's
/// `download` attribute on a local page, so other files get no link.
const PASSIVE_EXTENSIONS: [&str; 21] = [
    "csv", "docx", "gif", "heic", "jpeg", "jpg", "m4a", "mov", "mp3", "mp4", "ods", "odt", "ogg", "pdf",
    "png", "pptx", "txt", "wav", "webp", "xlsx", "zip",
];

/// Escapes text, and replaces control characters.
pub(super) fn escape(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            '"' => html.push_str("&quot;"),
            '\'' => html.push_str("&#39;"),
            '\n' | '\r' | '\t' => html.push(c),
            c if c.is_control() => html.push(char::REPLACEMENT_CHARACTER),
            c => html.push(c),
        }
    }
    html
}

/// Formats text within a line. Characters that could end its isolation or reverse it are replaced.
pub(super) fn inline(text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    let directs = |c: char| matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    format!("<bdi>{}</bdi>", escape(&text.replace(directs, "\u{fffd}")))
}

/// Formats text as a paragraph with its own direction and its line breaks.
pub(super) fn block(text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    format!("<p class=\"text\" dir=\"auto\">{}</p>", escape(text))
}

/// Formats texts within a line, separated by commas.
pub(super) fn list(texts: &[String]) -> String {
    texts
        .iter()
        .map(|text| inline(text))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Formats a time to the minute.
pub(super) fn time(time: Option<Timestamp>) -> String {
    let Some(time) = time else {
        return String::new();
    };
    let exact = Timestamp { nanos: 0, ..time }.to_string();
    let minute = exact
        .rsplit_once(':')
        .map_or(exact.as_str(), |(minute, _)| minute);
    format!(
        "<time datetime=\"{exact}\">{} UTC</time>",
        minute.replace('T', " ")
    )
}

/// Converts the name of an enum value to lower-case words. The unspecified value is empty.
pub(super) fn words(name: &str, prefix: &str) -> String {
    match short(name, prefix) {
        "UNSPECIFIED" => String::new(),
        name => name.to_lowercase().replace('_', " "),
    }
}

/// Formats labels and their HTML values, without those that are empty.
pub(super) fn details(rows: &[(&str, String)]) -> String {
    let rows = rows.iter().filter(|(_, value)| !value.is_empty());
    let rows: Vec<_> = rows
        .map(|(label, value)| format!("<dt>{label}</dt><dd>{value}</dd>"))
        .collect();
    format!("<dl>{}</dl>\n", rows.concat())
}

/// Formats an HTML heading and its [`details`].
pub(super) fn card(heading: &str, rows: &[(&str, String)]) -> String {
    format!("<div class=\"card\"><h3>{heading}</h3>{}</div>\n", details(rows))
}

/// Formats the path of a saved attachment, as a link if opening it runs nothing.
pub(super) fn attachment(file: &str) -> String {
    let shown = inline(&format!("{ATTACHMENTS}/{file}"));
    let extension = file
        .rsplit_once('.')
        .map(|(_, extension)| extension.to_ascii_lowercase());
    if !extension.is_some_and(|extension| PASSIVE_EXTENSIONS.contains(&extension.as_str())) {
        return format!("{shown} (open it only if you trust its sender)");
    }
    let encoded = file.bytes().map(|byte| {
        if byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    });
    format!(
        "<a href=\"{ATTACHMENTS}/{}\" download>{shown}</a>",
        encoded.collect::<String>()
    )
}
