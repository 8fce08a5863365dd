//! A box of the data-flow map. SVG does not wrap text and the viewer chooses the font, so lines are broken
//! by generous estimates of their width. All lengths are in pixels.

use maud::{Html, html};

use crate::page::html::inert;

pub(super) const FONT_SIZE: u32 = 13;
pub(super) const INK: &str = "#1b2430";
const LINE_HEIGHT: u32 = 17;
const PADDING: u32 = 9;

/// What a box stands for. Those that the legend explains differ in outline, not only in colour.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// Text without a box.
    Bare,
    Plain,
    Cluster,
    Readers,
    ThirdCountry,
    Unprotected,
}

impl Shape {
    /// Draws the outline with its top left corner at the origin.
    pub(super) fn outline(self, width: u32, height: u32) -> Html {
        let right = width.saturating_sub(8);
        let bottom = height.saturating_sub(8);
        let cut = format!("M8 0H{right}L{width} 8V{bottom}L{right} {height}H8L0 {bottom}V8Z");
        match self {
            Self::Bare => Html::default(),
            Self::Plain => html! { rect width=(width) height=(height) fill="#f3f5f8" stroke=(INK) {} },
            Self::Cluster => html! {
                rect width=(width) height=(height) fill="#e4eefc" stroke="#17509e" stroke-width="2" {}
            },
            Self::Readers => html! { rect width=(width) height=(height) rx="12" fill="#fff" stroke=(INK) {} },
            Self::ThirdCountry => html! { path d=(cut) fill="#fff6dd" stroke="#7a5600" stroke-width="2" {} },
            Self::Unprotected => html! {
                path d=(cut) fill="#fdeaea" stroke="#a31616" stroke-width="2.5" stroke-dasharray="7 4" {}
            },
        }
    }
}

/// A box with wrapped text.
#[derive(Clone)]
pub(super) struct Card {
    shape: Shape,
    width: u32,
    /// Each line, and whether it is bold.
    lines: Vec<(String, bool)>,
    /// The text before wrapping, for screen readers.
    pub(super) spoken: String,
}

impl Card {
    pub(super) fn new(shape: Shape, width: u32) -> Self {
        Self {
            shape,
            width,
            lines: Vec::new(),
            spoken: String::new(),
        }
    }

    pub(super) fn bold(self, text: &str) -> Self {
        self.paragraph(text, true)
    }

    pub(super) fn plain(self, text: &str) -> Self {
        self.paragraph(text, false)
    }

    /// Adds an empty line.
    pub(super) fn gap(mut self) -> Self {
        self.lines.push((String::new(), false));
        self
    }

    fn paragraph(mut self, text: &str, is_bold: bool) -> Self {
        let text = inert(text);
        let space = self.width.saturating_sub(2 * PADDING);
        // Bold letters are up to a tenth wider.
        let space = if is_bold { space * 10 / 11 } else { space };
        let lines = wrap(&text, space).into_iter();
        self.lines.extend(lines.map(|line| (line, is_bold)));
        self.spoken.push_str(&format!("{text}. "));
        self
    }

    /// Returns the height that the text needs.
    pub(super) fn height(&self) -> u32 {
        self.lines.iter().map(|_| LINE_HEIGHT).sum::<u32>() + 2 * PADDING
    }

    /// Draws the box. `height` is at least that of the text.
    pub(super) fn draw(&self, left: u32, top: u32, height: u32) -> Html {
        let baselines = (0_u32..).map(|row| PADDING + FONT_SIZE + row * LINE_HEIGHT);
        let lines: Vec<_> = self.lines.iter().zip(baselines).collect();
        html! {
            g transform=(format!("translate({left} {top})")) {
                (self.shape.outline(self.width, height))
                // A nested viewport clips, so that stacked accents cannot cover another box.
                svg width=(self.width) height=(height) {
                    @for (line, baseline) in lines {
                        text x=(PADDING) y=(baseline) font-weight=[line.1.then_some("bold")] { (line.0) }
                    }
                }
            }
            "\n"
        }
    }
}

/// Estimates the width of a character in hundredths of the font size, for a wide sans-serif font.
fn advance(c: char) -> u32 {
    match c {
        ' ' | 'i' | 'j' | 'l' | 'I' | '.' | ',' | ':' | ';' | '\'' | '|' | '/' => 33,
        'f' | 'r' | 't' | '(' | ')' | '-' | '!' => 41,
        'm' | 'w' | 'M' | 'W' | '@' | '%' => 102,
        'a'..='z' | '0'..='9' | '_' => 62,
        '!'..='~' => 80,
        '\u{a0}'..='\u{52f}' => 100,
        _ => 130,
    }
}

/// Breaks text into lines of at most `space` pixels, within a word only if the word is longer than a line.
fn wrap(text: &str, space: u32) -> Vec<String> {
    let space = space * 100 / FONT_SIZE;
    let mut lines = Vec::new();
    let mut line = String::new();
    let mut used = 0;
    for word in text.split_whitespace() {
        if used > 0 {
            if used + advance(' ') + word.chars().map(advance).sum::<u32>() > space {
                lines.push(std::mem::take(&mut line));
                used = 0;
            } else {
                line.push(' ');
                used += advance(' ');
            }
        }
        for c in word.chars() {
            if used > 0 && used + advance(c) > space {
                lines.push(std::mem::take(&mut line));
                used = 0;
            }
            line.push(c);
            used += advance(c);
        }
    }
    lines.push(line);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_loses_nothing_and_every_line_fits() {
        assert_eq!(wrap("customer\nsupport chat", 100), ["customer", "support chat"]);
        let text = format!("a {} {} b", "W".repeat(64), "顧客".repeat(10));
        let lines = wrap(&text, 100);
        assert_eq!(lines.concat().replace(' ', ""), text.replace(' ', ""));
        for line in lines {
            assert!(
                line.chars().map(advance).sum::<u32>() * FONT_SIZE <= 100 * 100,
                "{line}"
            );
        }
    }
}
