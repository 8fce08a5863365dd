//! The languages in which a data subject reads their privacy page, export and confirmation. Each has one message file.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use clap::ValueEnum;
use eunoe_client::types::{PurposeDecision, SubjectStatus, Timestamp};
use maud::{Html, html};

use crate::page::html::inline;

/// A language.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Language {
    /// English
    #[default]
    En,
    /// German, model-written
    De,
    /// French, model-written
    Fr,
}

/// The messages, in the order of [`Language::ALL`]. A test checks that each file parses.
static MESSAGES: LazyLock<[BTreeMap<String, String>; 3]> = LazyLock::new(|| {
    let files = [
        include_str!("en.toml"),
        include_str!("de.toml"),
        include_str!("fr.toml"),
    ];
    files.map(|file| toml::from_str(file).unwrap_or_default())
});

impl Language {
    /// All languages.
    pub const ALL: [Self; 3] = [Self::En, Self::De, Self::Fr];

    /// Returns the language's tag.
    pub fn tag(self) -> &'static str {
        ["en", "de", "fr"][self as usize]
    }

    /// Returns the first known language in a list of tags, such as the header `Accept-Language`.
    pub fn first_of(tags: &str) -> Option<Self> {
        let mut primary = tags
            .split(',')
            .filter_map(|tag| tag.trim().split([';', '-', '_']).next());
        primary.find_map(|tag| {
            Self::ALL
                .into_iter()
                .find(|it| it.tag().eq_ignore_ascii_case(tag))
        })
    }

    /// Returns a message. The key of a value of the API is its name, and a value without a message is empty.
    pub fn text(self, key: &str) -> &'static str {
        MESSAGES[self as usize].get(key).map_or("", String::as_str)
    }

    /// Returns a message with these values in its placeholders.
    pub fn with(self, key: &str, values: &[Html]) -> Html {
        let mut pieces = self.text(key).split('{');
        html! {
            (pieces.next().unwrap_or_default())
            @for (number, rest) in pieces.filter_map(|piece| piece.split_once('}')) {
                @if let Some(value) = number.parse().ok().and_then(|at: usize| values.get(at)) { (value) }
                (rest)
            }
        }
    }

    /// Words the state of a person's current decision about a purpose.
    pub fn decision(self, decision: &PurposeDecision) -> &'static str {
        match decision.paused {
            true => self.text("consent_paused"),
            false => self.text(decision.state().as_str_name()),
        }
    }

    /// Words a person's deferred erasure, if they have one.
    pub fn deferral(self, status: &SubjectStatus) -> Option<Html> {
        (status.erasure_deferred || status.erasure_pending).then(|| {
            html! { (self.text("erased_later")) @if status.erasure_deferred { " " (self.text("restricted_meanwhile")) } }
        })
    }

    /// Names the role of a reader in words that a data subject knows.
    pub fn role(self, role: &str) -> Html {
        match role {
            "platform" => html! { (self.text("reader_platform")) },
            "agent" => html! { (self.text("reader_agent")) },
            "dpo" => html! { (self.text("dpo")) },
            role => self.with("role", &[inline(role)]),
        }
    }

    /// Names a retention class. The tenant has named all but the default one.
    pub(crate) fn retention_class(self, name: &str) -> Html {
        match name {
            "default" => html! { (self.text("default_rule")) },
            name => inline(name),
        }
    }

    /// Describes a gap of the access ledger to a person.
    pub fn gap(self, gap: &eunoe_client::accountability_types::LedgerGap) -> Html {
        match gap.until_time {
            Some(_) => self.with(
                "reads_gap",
                &[self.time(gap.since_time), self.time(gap.until_time)],
            ),
            None => self.with("reads_open_gap", &[self.time(gap.since_time)]),
        }
    }

    /// Formats a time to the minute, or nothing if it is not set.
    pub fn time(self, time: Option<Timestamp>) -> Html {
        self.formatted("date", time)
    }

    /// Formats only the day of a time, in UTC.
    pub fn day(self, time: Option<Timestamp>) -> Html {
        self.formatted("date_only", time)
    }

    fn formatted(self, key: &str, time: Option<Timestamp>) -> Html {
        let exact = time
            .map(|time| Timestamp { nanos: 0, ..time }.to_string())
            .unwrap_or_default();
        let parts = exact.split_once('T').and_then(|(day, clock)| {
            let mut parts = day.rsplitn(3, '-');
            let day = parts.next()?;
            let month = parts.next()?;
            let year = parts.next()?;
            let month = self
                .text("months")
                .split(' ')
                .nth(month.parse::<usize>().ok()?.checked_sub(1)?)?;
            Some([day.trim_start_matches('0'), month, year, clock.get(..5)?].map(|part| html! { (part) }))
        });
        html! { @if let Some(parts) = parts { time datetime=(exact) { (self.with(key, &parts)) } } }
    }

    /// States that a translation is model-written. Empty for English.
    pub fn disclaimer(self) -> Html {
        html! { @if self != Self::En { p class="note" { (self.text("translated")) } } }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn every_language_has_the_same_messages_and_placeholders() {
        let shape = |language: Language| {
            let placeholders =
                |text: &String| ["{0}", "{1}", "{2}", "{3}", "{"].map(|it| text.matches(it).count());
            Vec::from_iter(
                MESSAGES[language as usize]
                    .iter()
                    .map(|(key, text)| (key, placeholders(text))),
            )
        };
        assert!(shape(Language::En).len() > 100);
        for language in Language::ALL {
            assert_eq!(shape(language), shape(Language::En));
            assert_eq!(language.text("months").split(' ').count(), 12);
        }
    }

    fn sources(path: &Path) -> String {
        match fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| sources(&entry.unwrap().path())).collect(),
            Err(_) => fs::read_to_string(path).unwrap().split_whitespace().collect(),
        }
    }

    #[test]
    fn every_key_in_the_code_has_a_message() {
        let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let code = sources(&crates.join("views/src")) + &sources(&crates.join("console/src"));
        let calls = ["text", "with"].map(|method| format!("l.{method}(\""));
        let keys = Vec::from_iter(calls.iter().flat_map(|call| code.split(call).skip(1)));
        assert!(keys.len() > 100);
        for key in keys.iter().filter_map(|rest| rest.split('"').next()) {
            assert!(!Language::De.text(key).is_empty(), "{key}");
        }
    }

    #[test]
    fn a_browsers_preference_and_a_date_are_understood() {
        assert_eq!(
            Language::first_of("da, FR-ch;q=0.9, en;q=0.8"),
            Some(Language::Fr)
        );
        assert_eq!(Language::first_of("dev, *"), None);
        let shown = Language::De
            .time("2027-03-05T09:30:00Z".parse().ok())
            .into_string();
        assert_eq!(
            shown,
            "<time datetime=\"2027-03-05T09:30:00Z\">5. März 2027, 09:30 UTC</time>"
        );
    }
}
