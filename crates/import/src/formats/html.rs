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

/// Returns the text of an HTML fragment.
pub(super) fn to_text(html: &str) -> String {
    let (mut text, mut rest) = (String::new(), html);
    let (mut link, mut is_hidden) = (None, false);
    while let Some((before, tag, after)) = next_tag(rest) {
        rest = after;
        if !is_hidden {
            text.push_str(&decode_html_entities(before));
        }
        let name = tag
            .trim_start_matches('/')
            .split(|c: char| !c.is_ascii_alphanumeric())
            .next();
        match (
            name.unwrap_or_default().to_ascii_lowercase().as_str(),
            tag.starts_with('/'),
        ) {
            ("script" | "style", is_end) => is_hidden = !is_end,
            ("br", _) => text.push('\n'),
            ("td" | "th", true) => text.push('\t'),
            ("a", false) => link = attribute(tag, "href"),
            ("a", true) => add_address(&mut text, link.take()),
            ("img", false) => add_address(&mut text, attribute(tag, "src")),
            (name, _) if BLOCKS.contains(&name) && !text.ends_with('\n') => text.push('\n'),
            _ => {}
        }
    }
    text.push_str(&decode_html_entities(rest));
    text.trim().to_owned()
}

/// Returns the text before the next tag, the tag without its brackets, and the rest.
fn next_tag(html: &str) -> Option<(&str, &str, &str)> {
    let starts_name = |c: char| c.is_ascii_alphabetic() || c == '/' || c == '!';
    let (start, _) = html
        .match_indices('<')
        .find(|(at, _)| html[at + 1..].starts_with(starts_name))?;
    let (inside, mut is_quoted) = (&html[start + 1..], false);
    let end = inside.find(|c: char| {
        is_quoted ^= c == '"';
        c == '>' && !is_quoted
    })?;
    Some((&html[..start], &inside[..end], &inside[end + 1..]))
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
}
