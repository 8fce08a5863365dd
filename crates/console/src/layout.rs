//! The frame around every page: its title, the menu and the credential in use.

use std::time::SystemTime;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use maud::{DOCTYPE, Html, html};

use crate::forms::{TOKEN_FIELD, button, hidden};
use crate::visit::Visit;
use crate::widgets::{sentence, text, time};

/// An entry of the menu.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Page {
    /// The address, relative to that of the first page.
    pub(super) path: &'static str,
    pub(super) title: &'static str,
    pub(super) about: &'static str,
}

pub(super) const OVERVIEW: Page = Page {
    path: "./",
    title: "Overview",
    about: "What needs attention in the cluster and in the tenant's data protection duties.",
};
pub(super) const CLUSTER: Page = Page {
    path: "cluster",
    title: "Cluster",
    about: "Where the nodes are, how busy they are, and which failures the data survives.",
};
pub(super) const PEOPLE: Page = Page {
    path: "people",
    title: "People",
    about: "Find the person behind a request. You see no messages, and each search is recorded.",
};
pub(super) const PERSON: Page = Page {
    title: "Person",
    about: "What is stored about this person, and what applies to it.",
    ..PEOPLE
};
pub(super) const CASE: Page = Page {
    title: "Case",
    about: "One request, from its arrival to your answer.",
    ..CASES
};
pub(super) const BREACH: Page = Page {
    title: "Breach",
    about: "Find out what is affected, assess the risk, and record whom you have notified.",
    ..BREACHES
};
pub(super) const CASES: Page = Page {
    path: "cases",
    title: "Cases",
    about: "Requests of data subjects, and the deadlines for answering them (Art. 12(3)).",
};
pub(super) const ERASURES: Page = Page {
    path: "erasures",
    title: "Erasures",
    about: "How far each erasure has come, and which recipients know of it (Art. 17 and 19).",
};
pub(super) const HOLDS: Page = Page {
    path: "holds",
    title: "Legal holds",
    about: "Data that is kept despite retention rules and erasure requests (Art. 17(3)).",
};
pub(super) const BREACHES: Page = Page {
    path: "breaches",
    title: "Breaches",
    about: "Personal data breaches, and the 72 hours for notifying the authority (Art. 33 and 34).",
};
pub(super) const RECORD: Page = Page {
    path: "record",
    title: "Record of processing",
    about: "The record of processing activities (Art. 30), generated from the tenant's current policy.",
};
pub(super) const EVENTS: Page = Page {
    path: "events",
    title: "Audit events",
    about: "Who made which privileged call for the tenant, and which calls were refused.",
};
pub(super) const VERIFY: Page = Page {
    path: "verify",
    title: "Verify evidence",
    about: "Check an erasure receipt or a residency report in this browser. No file leaves this page.",
};

/// Stands in for an address that names no page.
pub(super) const UNKNOWN: Page = Page {
    path: "",
    title: "Unknown address",
    about: "The console cannot show this address.",
};

const ICON: &[u8] = include_bytes!("../assets/icon.svg");

const MENU: [(&str, &[Page]); 3] = [
    ("Operations", &[OVERVIEW, CLUSTER]),
    (
        "Data protection",
        &[PEOPLE, CASES, ERASURES, HOLDS, BREACHES, RECORD],
    ),
    ("Audit", &[EVENTS, VERIFY]),
];

/// A browser fetches an icon whenever it likes, which would be a request during a verification.
fn icon() -> String {
    format!("data:image/svg+xml;base64,{}", BASE64_STANDARD.encode(ICON))
}

pub(super) fn head(title: &str) -> Html {
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            meta name="robots" content="noindex";
            title { (title) }
            link rel="icon" href=(icon());
            link rel="stylesheet" href="console.css";
        }
    }
}

/// Returns a whole page.
pub(super) fn render(visit: &Visit, page: &Page, content: Html) -> String {
    let now = time(Some(SystemTime::now().into()));
    let whole = html! {
        (DOCTYPE)
        html lang="en" {
            (head(&format!("{} · Eunoe console", page.title)))
            body {
                a.skip href="#content" { "Skip to the content" }
                header.side {
                    p.brand { img src=(icon()) alt="" width="26" height="26"; "Eunoe " span { "console" } }
                    (menu(page))
                    (caller(visit))
                }
                main #content {
                    h1 { (page.title) }
                    p.about { (page.about) }
                    (content)
                    @if *page != VERIFY { p.loaded { "Loaded " (now) "." } }
                }
            }
        }
    };
    whole.into_string()
}

fn menu(current: &Page) -> Html {
    html! {
        nav aria-label="Console" {
            @for (group, pages) in MENU {
                p aria-hidden="true" { (group) }
                ul aria-label=(group) {
                    @for page in pages {
                        @let state = (page.path == current.path).then_some("page");
                        li { a href=(page.path) aria-current=[state] { (page.title) } }
                    }
                }
            }
        }
    }
}

/// Returns the page for a browser that is not signed in, with the cause if an attempt has failed. `to` is the
/// encoded page that follows the sign-in.
pub(super) fn sign_in(problem: &str, to: &str) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (head("Sign in · Eunoe console"))
            body.plain { main { section.card {
                h1 { "Eunoe console" }
                @if !problem.is_empty() { p.notice.bad { (sentence(problem)) } }
                p { "Sign in with your organisation's account. What you do here is recorded under your name." }
                p.actions { a.button.primary href={ "sign-in?to=" (to) } { "Sign in" } }
            } } }
        }
    };
    page.into_string()
}

fn caller(visit: &Visit) -> Html {
    let global = &visit.global;
    let credential = match (&global.token_file, global.role) {
        (Some(_), _) => "token".to_owned(),
        (None, Some(role)) => format!("role {role}"),
        (None, None) => "from the context".to_owned(),
    };
    html! {
        dl.caller {
            div { dt { "Tenant" } dd { (text(global.tenant.as_deref().unwrap_or("not chosen"))) } }
            div { dt { "Credential" } dd { (text(visit.user.as_ref().unwrap_or(&credential))) } }
        }
        @if visit.user.is_some() { form.out method="post" action="sign-out" { (hidden(TOKEN_FIELD, &visit.form_token)) (button("Sign out")) } }
    }
}
