//! The parameters in a page's address, and the links between the pages of a list.

use maud::{Markup, html};
use url::form_urlencoded;

use crate::problem::Problem;

/// The number of rows in one page of a list.
pub(super) const ROWS: u8 = 50;
const QUERY_BYTES_MAX: usize = 4_096;

/// The parameters. Unknown ones are ignored.
#[derive(Default)]
pub(crate) struct Query {
    /// An erasure's id.
    pub(super) id: String,
    /// Where a list continues: the cluster's page token, or the number of rows to skip.
    pub(super) after: String,
    /// Whether to list closed cases.
    pub(super) closed: bool,
}

impl Query {
    pub(super) fn parse(text: &str) -> Result<Self, Problem> {
        if text.len() > QUERY_BYTES_MAX {
            return Err(Problem::bad_address("the address is too long"));
        }
        let mut query = Self::default();
        for (name, value) in form_urlencoded::parse(text.as_bytes()) {
            match &*name {
                "id" => query.id = value.into_owned(),
                "after" => query.after = value.into_owned(),
                "closed" => query.closed = true,
                _ => {}
            }
        }
        Ok(query)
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
    pub(super) fn pager(&self, path: &str, next: &str) -> Markup {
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
        let page = |text: &str| Query::parse(text).ok()?.rows(&all).ok();
        assert_eq!(page(""), Some((&all[..50], "50".to_owned())));
        assert_eq!(page("after=50"), Some((&all[50..], String::new())));
        for text in ["after=101", "after=-1", "after=x", &"a".repeat(5_000)] {
            assert_eq!(page(text), None);
        }
    }

    #[test]
    fn a_link_keeps_the_filter_and_escapes_the_token() {
        let links = Query::parse("closed").ok().unwrap().pager("cases", "a+b\"").0;
        assert!(
            links.contains(r#"href="cases?closed&amp;after=a%2Bb%22""#),
            "{links}"
        );
    }
}
