//! Forms and their fields. A label encloses its field, so that no page needs ids.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use eunoe_cli_common::encoding::{hex, random};
use eunoe_client::types::Timestamp;
use eunoe_views::language::Language;
use eunoe_views::page::html::{inert, non_empty, replace_controls};
use maud::{Html, html};

use crate::visit::Visit;

/// The field with the token against cross-site request forgery.
pub(crate) const TOKEN_FIELD: &str = "csrf";

/// Shows a form, unless the console is read-only.
pub(crate) fn form(visit: &Visit, action: &str, content: Html) -> Html {
    html! {
        @if !visit.console.is_read_only {
            form.fields method="post" action=(action) autocomplete="off" { (hidden(TOKEN_FIELD, &visit.form_token)) (content) }
        }
    }
}

/// Shows a link to the page of an action, unless the console is read-only.
pub(crate) fn action_link(visit: &Visit, path: &str, id: &str, label: &str) -> Html {
    html! { @if !visit.console.is_read_only { a.button href={ (path) "?id=" (id) } { (label) } } }
}

/// Shows a form that opens on a click.
pub(crate) fn folded(summary: &str, form: Html) -> Html {
    html! { @if let Some(form) = non_empty(form) { details { summary { (summary) } (form) } } }
}

pub(crate) fn hidden(name: &str, value: &str) -> Html {
    html! { input type="hidden" name=(name) value=(value); }
}

/// The field that `Query::subject` reads.
pub(crate) fn person(subject: &str) -> Html {
    hidden("person", &BASE64_URL_SAFE_NO_PAD.encode(subject))
}

/// A request id, with which sending the form twice has one effect.
pub(crate) fn once() -> Html {
    hidden("request", &random::<16>().map(|id| hex(&id)).unwrap_or_default())
}

/// A field for one line. `kind` is its HTML type.
pub(crate) fn field(label: &str, name: &str, kind: &str, value: &str, is_required: bool) -> Html {
    html! { label { (label) input type=(kind) name=(name) value=(value) required[is_required]; } }
}

/// A field for a date and a time in UTC.
pub(crate) fn time_field(label: &str, name: &str, is_required: bool) -> Html {
    field(&format!("{label} (UTC)"), name, "datetime-local", "", is_required)
}

/// Returns a time as the value of a field for a date.
pub(crate) fn day(time: Timestamp) -> String {
    time.to_string().chars().take_while(|c| *c != 'T').collect()
}

/// A field for several lines. A parser drops the first line break.
pub(crate) fn area(label: &str, name: &str, value: &str) -> Html {
    html! { label.wide { (label) textarea name=(name) rows="2" { "\n" (replace_controls(value)) } } }
}

/// A list of choices with a harmless default, or with a stored value. A decision needs [`choose`].
pub(crate) fn select<T: Copy + Into<i32>>(
    label: &str,
    name: &str,
    options: &[(T, &str)],
    selected: i32,
) -> Html {
    html! {
        label {
            (label)
            select name=(name) {
                @for (value, text) in options {
                    @let value: i32 = (*value).into();
                    option value=(value) selected[value == selected] { (text) }
                }
            }
        }
    }
}

/// A decision. Nothing is preselected, so that a hasty click records nothing. `Query::choice` reads it.
pub(crate) fn choose<T: Copy + Into<i32>>(label: &str, name: &str, options: &[(T, &str)]) -> Html {
    let options = html! { @for (value, text) in options { option value=((*value).into()) { (text) } } };
    undecided(label, name, options)
}

/// Like [`choose`], for names that the tenant has given.
pub(crate) fn choose_name(label: &str, name: &str, names: &[String]) -> Html {
    let options = html! { @for name in names { option value=(name) { (inert(name)) } } };
    undecided(label, name, options)
}

fn undecided(label: &str, name: &str, options: Html) -> Html {
    html! { label { (label) select name=(name) required { option value="" { "Choose…" } (options) } } }
}

/// The language of a file that the person gets.
pub(crate) fn language() -> Html {
    html! { label { "Language" select name="lang" { (languages()) } } }
}

/// The language of a page that the person opens. By default, their browser chooses.
pub(crate) fn page_language() -> Html {
    html! { label { "Language" select name="lang" { option value="" { "That of their browser" } (languages()) } } }
}

fn languages() -> Html {
    html! { @for l in Language::ALL { option value=(l.tag()) lang=(l.tag()) { (l.text("language")) } } }
}

pub(crate) fn button(label: &str) -> Html {
    html! { button.button { (label) } }
}

/// The button that a page leads to.
pub(crate) fn primary(label: &str) -> Html {
    html! { button.button.primary { (label) } }
}

/// A button whose effect cannot be undone.
pub(crate) fn irreversible(label: &str) -> Html {
    html! { button.button.danger { (label) } }
}

/// Reloads the page at this interval, for as long as the reader allows it.
pub(crate) fn refresh(label: &str, seconds: u32) -> Html {
    html! {
        label.choice hidden { input #refresh type="checkbox" checked data-seconds=(seconds); (label) }
        script type="module" src="refresh.js" {}
    }
}
