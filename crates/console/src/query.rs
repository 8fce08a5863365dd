//! The parameters in a page's address or in a form, and the links between the pages of a list.

use std::collections::BTreeMap;
use std::str::FromStr;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use eunoe_cli_common::options::date_or_time;
use eunoe_client::types::Timestamp;
use eunoe_views::language::Language;
use maud::{Html, html};
use url::form_urlencoded;

use crate::problem::Problem;

/// The number of rows in one page of a list.
pub(super) const ROWS: u8 = 50;

/// The parameters. Unknown ones are ignored.
#[derive(Default)]
pub(crate) struct Query {
    values: BTreeMap<String, String>,
    /// Where a list continues: the cluster's page token, or the number of rows to skip.
    pub(super) after: String,
    /// Whether to list closed cases.
    pub(super) closed: bool,
}

impl Query {
    pub(super) fn parse(encoded: &[u8]) -> Self {
        // A browser sends each line break as two characters.
        let pairs = form_urlencoded::parse(encoded)
            .map(|(name, value)| (name.into_owned(), value.replace("\r\n", "\n")));
        let mut values = BTreeMap::from_iter(pairs);
        Self {
            after: values.remove("after").unwrap_or_default(),
            closed: values.contains_key("closed"),
            values,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns a parameter, which is empty if it is missing.
    pub(super) fn get(&self, name: &str) -> &str {
        self.values.get(name).map_or("", String::as_str)
    }

    /// Returns the parameter `id` if it is safe in a link and in a file name.
    pub(super) fn id(&self) -> Result<&str, Problem> {
        let is_id = |id: &&str| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        Some(self.get("id"))
            .filter(is_id)
            .ok_or_else(|| Problem::bad_address("an id has 32 hex digits"))
    }

    /// Returns a number, which is 0 if it is missing.
    pub(super) fn number<T: FromStr + Default>(&self, name: &str) -> Result<T, Problem> {
        match self.get(name).trim() {
            "" => Ok(T::default()),
            text => text
                .parse()
                .map_err(|_| Problem::bad_form(&format!("{name} must be a number"))),
        }
    }

    /// Returns a decision, which has no default.
    pub(super) fn choice<T: FromStr>(&self, name: &str) -> Result<T, Problem> {
        let chosen = Some(self.get(name)).filter(|text| !text.is_empty());
        chosen
            .and_then(|text| text.parse().ok())
            .ok_or_else(|| Problem::bad_form(&format!("{name} must be chosen")))
    }

    /// Returns the value of a field for a date, or for a date and a time in UTC.
    pub(super) fn time(&self, name: &str) -> Result<Option<Timestamp>, Problem> {
        Self::parse_time(name, self.get(name).trim())
    }

    /// Like [`time`](Self::time), for the field's text.
    pub(super) fn parse_time(name: &str, text: &str) -> Result<Option<Timestamp>, Problem> {
        let suffix = ["", ":00Z", "Z"].get(text.matches(':').count()).unwrap_or(&"");
        let parsed = (!text.is_empty()).then(|| date_or_time(&format!("{text}{suffix}")));
        parsed
            .transpose()
            .map_err(|problem| Problem::bad_form(&format!("{name}: {problem}")))
    }

    /// Returns the chosen language, if there is one.
    pub(super) fn language(&self) -> Option<Language> {
        Language::first_of(self.get("lang"))
    }

    /// Returns the reference in a hidden field. It is in base64, because a form changes line breaks.
    pub(super) fn subject(&self) -> Result<String, Problem> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(self.get("person")).ok();
        bytes
            .and_then(|bytes| String::from_utf8(bytes).ok())
            .ok_or_else(|| Problem::bad_form("the form names no person"))
    }

    /// Selects this page's rows from a list that the cluster returns whole. Also returns the next `after`,
    /// which is empty on the last page.
    pub(super) fn rows<'a, T>(&self, all: &'a [T]) -> Result<(&'a [T], String), Problem> {
        let skipped = if self.after.is_empty() {
            Ok(0)
        } else {
            self.after.parse()
        };
        let rest = skipped.ok().and_then(|skipped: usize| all.get(skipped..));
        let rest = rest.ok_or_else(|| Problem::bad_address("the list has no such page"))?;
        Ok(match rest.split_at_checked(ROWS.into()) {
            Some((rows, later)) if !later.is_empty() => (rows, (all.len() - later.len()).to_string()),
            Some(_) | None => (rest, String::new()),
        })
    }

    /// Links to the first page of the list at `path`, and to the one after `next` unless that is empty.
    pub(super) fn pager(&self, path: &str, next: &str) -> Html {
        let link = |after: &str| {
            let mut query = form_urlencoded::Serializer::new(String::new());
            if self.closed {
                query.append_key_only("closed");
            }
            format!("{path}?{}", query.append_pair("after", after).finish())
        };
        html! {
            @if !self.after.is_empty() || !next.is_empty() {
                nav.actions aria-label="Pages of the list" {
                    @if !self.after.is_empty() { a.button href=(link("")) { "First page" } }
                    @if !next.is_empty() { a.button href=(link(next)) rel="next" { "Next page" } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_cover_a_list_once_and_a_page_beyond_it_is_refused() {
        let all = Vec::from_iter(0..100);
        let page = |text: &str| Query::parse(text.as_bytes()).rows(&all).ok();
        assert_eq!(page(""), Some((&all[..50], "50".to_owned())));
        assert_eq!(page("after=50"), Some((&all[50..], String::new())));
        for text in ["after=101", "after=-1", "after=x"] {
            assert_eq!(page(text), None);
        }
    }

    #[test]
    fn a_link_keeps_the_filter_and_escapes_the_token() {
        let links = Query::parse(b"closed").pager("cases", "a+b\"").into_string();
        assert!(
            links.contains(r#"href="cases?closed&amp;after=a%2Bb%22""#),
            "{links}"
        );
    }
}
