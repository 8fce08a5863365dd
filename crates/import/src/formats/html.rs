//! Converts the HTML of a message to plain text. It keeps line breaks and the addresses of links and images.

use html_escape::decode_html_entities;

const BLOCKS: [&str; 14] = [
    "p",
    "div",
    "li",
    "ul",
    "ol",
    "tr",
    "pre",
    "blockquote",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
];

/// The other elements that messages and emails use.
const OTHERS: &str = "a abbr address article aside audio b base bdi bdo big body br button caption center cite code col \
                      colgroup dd del details dfn dl dt em embed figcaption figure font footer form head header hr html \
                      i iframe img input ins kbd label link main map area mark meta nav noscript object picture q s \
                      samp script section small source span strike strong style sub summary sup svg path table tbody \
                      td tfoot th thead time title tt u var video wbr xml";

/// Returns whether a text starts with a tag. Plain text may have one further on.
pub(super) fn is_markup(text: &str) -> bool {
    let Some((before, tag, after)) = next_tag(text) else {
        return false;
    };
    // Plain text may also start with the name of an element, but does not close it.
    let is_closed = after.contains("</") || after.is_empty() || tag.contains('=') || after.contains("<br");
    before.trim().is_empty() && (is_closed || matches!(name(tag).as_str(), "p" | "br"))
}

/// Returns the text of an HTML fragment.
pub(super) fn to_text(html: &str) -> String {
    let mut text = String::new();
    let mut rest = html;
    let mut link = None;
    let mut is_hidden = false;
    while let Some((before, tag, after)) = next_tag(rest) {
        rest = after;
        if !is_hidden {
            text.push_str(&decode_html_entities(before));
        }
        match (name(tag).as_str(), tag.starts_with('/')) {
            ("script" | "style" | "title" | "xml", is_end) => is_hidden = !is_end && !tag.ends_with('/'),
            ("br", _) => text.push('\n'),
            ("td" | "th", true) => text.push('\t'),
            ("a", false) => link = attribute(tag, "href"),
            ("a", true) => add_address(&mut text, link.take()),
            ("img" | "iframe" | "video" | "audio" | "source" | "embed", false) => {
                add_address(&mut text, attribute(tag, "src"))
            }
            (name, _) if BLOCKS.contains(&name) && !text.ends_with('\n') => text.push('\n'),
            _ => {}
        }
    }
    text.push_str(&decode_html_entities(rest));
    text.trim().to_owned()
}

fn name(tag: &str) -> String {
    let name = tag
        .trim_start_matches('/')
        .split(|c: char| c.is_whitespace() || c == '/' || c == '>');
    name.take(1).collect::<String>().to_ascii_lowercase()
}

/// Returns the text before the next tag or comment, the tag without its brackets, and the rest.
fn next_tag(html: &str) -> Option<(&str, &str, &str)> {
    let mut from = 0;
    loop {
        let start = from + html[from..].find('<')?;
        let inside = &html[start + 1..];
        if inside.starts_with("!--") {
            let (_, rest) = inside.split_once("-->")?;
            return Some((&html[..start], "", rest));
        }
        let mut is_quoted = false;
        // No tag contains another, which also keeps the search linear.
        let end = inside.find(|c: char| {
            is_quoted ^= c == '"';
            (c == '>' || c == '<') && !is_quoted
        });
        match end {
            Some(end) if inside[end..].starts_with('>') && is_tag(&inside[..end]) => {
                return Some((&html[..start], &inside[..end], &inside[end + 1..]));
            }
            Some(end) => from = start + 1 + end,
            None => return None,
        }
    }
}

/// Distinguishes a tag from other text in angle brackets, such as an address or `a<b and c>d`.
fn is_tag(inside: &str) -> bool {
    let name = name(inside);
    if inside.starts_with(['!', '?']) {
        return true;
    }
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == ':' || c == '-');
    let is_known = BLOCKS.contains(&name.as_str()) || OTHERS.split(' ').any(|other| other == name);
    // Word writes tags such as `o:p`.
    let is_prefixed = name
        .split_once(':')
        .is_some_and(|(prefix, _)| prefix.len() <= 3 && prefix != "tel");
    let has_words = inside.trim_end_matches(['/', ' ']).contains(' ');
    is_plain
        && (inside.starts_with('/')
            || inside.contains('=')
            || is_prefixed
            || (is_known && (name.len() > 1 || !has_words)))
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split_once(format!(" {name}=").as_str())?;
    let quote = rest.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let (value, _) = rest[1..].split_once(quote)?;
    Some(decode_html_entities(value).into_owned())
}

fn add_address(text: &mut String, address: Option<String>) {
    if let Some(address) = address.filter(|address| !text.ends_with(address.trim_start_matches("mailto:"))) {
        text.push_str(&format!(" <{address}>"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_is_removed_and_content_is_kept() {
        for (html, text) in [
            ("<p>a &amp; <b>b</b></p><p>c<br>d</p>", "a & b\nc\nd"),
            ("1 < 2 &lt;b&gt; <3", "1 < 2 <b> <3"),
            (
                "<p>Ida <ida@example.net>, Vec<Item>, x<b or y>z</p>",
                "Ida <ida@example.net>, Vec<Item>, x<b or y>z",
            ),
            (
                "<head><title>News</title></head><!--[if mso]><o:Dpi>72</o:Dpi><![endif]-->Hi<o:p></o:p>",
                "Hi",
            ),
            (
                r#"<iframe src="https://a.example/v"></iframe>"#,
                "<https://a.example/v>",
            ),
            (
                r#"<a title=">" href="https://a.example/?x&amp;y">here</a>"#,
                "here <https://a.example/?x&y>",
            ),
            (
                r#"<a href="https://a.example">https://a.example</a>"#,
                "https://a.example",
            ),
            (
                "<style>p{}</style><img src='https://a.example/i.png'>",
                "<https://a.example/i.png>",
            ),
        ] {
            assert_eq!(to_text(html), text);
        }
    }

    #[test]
    fn only_text_that_starts_with_a_tag_is_markup() {
        for text in [
            " <p>a",
            "<b>a</b>",
            "<img src='a'> b",
            "<!DOCTYPE html><html></html>",
        ] {
            assert!(is_markup(text), "{text}");
        }
        for text in [
            "Use <b>a</b>",
            "<ida@example.net> wrote",
            "<div> is missing",
            "<3",
        ] {
            assert!(!is_markup(text), "{text}");
        }
    }
}
