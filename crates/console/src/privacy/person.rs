//! One request of the holder of a privacy link.

use eunoe_client::Client;
use eunoe_client::types::{DescribeSubjectRequest, DescribeSubjectResponse};
use eunoe_views::language::Language;
use eunoe_views::page::html::inline;
use maud::{Html, html};

use crate::forms::{form, hidden};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

/// The request, with the link's token and the reader's language.
pub(super) struct Person<'a> {
    pub(super) visit: &'a Visit,
    pub(super) token: &'a str,
    pub(super) l: Language,
}

impl Person<'_> {
    /// Connects, and returns whom the link stands for.
    pub(super) async fn describe(&self) -> Result<(Client, DescribeSubjectResponse), Problem> {
        let client = self.visit.client().await?;
        let described = ask(client.describe_subject(DescribeSubjectRequest::default())).await?;
        Ok((client, described))
    }

    /// Returns the address of a page in the same language.
    pub(super) fn href(&self, path: &str) -> String {
        format!("{path}?lang={}", self.l.tag())
    }

    pub(super) fn form(&self, action: &str, content: Html) -> Html {
        form(
            self.visit,
            action,
            html! { (hidden("lang", self.l.tag())) (content) },
        )
    }

    /// States whose data a page is about.
    pub(super) fn whose(&self, reference: &str) -> Html {
        html! { p { (self.l.with("whose_data", &[html! { strong { (inline(reference)) } }])) } }
    }

    pub(super) fn back(&self) -> Html {
        html! { a.button href=(self.href("./")) { (self.l.text("back")) } }
    }

    pub(super) fn to_first_page(&self) -> Reply {
        Reply::Redirect(self.href("./"))
    }
}
