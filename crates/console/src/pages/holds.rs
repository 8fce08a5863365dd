//! The legal holds in effect, earliest review date first.

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::Global;
use eunoe_client::types::{Hold, ListHoldsRequest};
use eunoe_types::Role;
use maud::{Markup, html};

use crate::layout::HOLDS;
use crate::problem::{Problem, ask};
use crate::query::Query;
use crate::widgets::{Tone, aside, badge, card, code, table, text, time, words};

pub(crate) async fn page(global: &Global, query: &Query) -> Result<Markup, Problem> {
    let client = ask(tenant_client_as(global, Role::Dpo)).await?;
    let listed = ask(client.list_holds(ListHoldsRequest::default())).await?;
    let (holds, next) = query.rows(&listed.holds)?;
    let columns = ["Review", "Status", "Ground", "Held data", "Hold"];
    let content = html! {
        (table(&columns, holds.iter().map(row), "No hold is in effect. `eunoe hold place` places one."))
        (query.pager(HOLDS.path, &next))
    };
    Ok(card("Holds, earliest review first", content))
}

fn row(hold: &Hold) -> [Markup; 5] {
    let ground = words(short(hold.ground().as_str_name(), "HOLD_GROUND_"));
    [
        html! { strong { (time(hold.review_time)) } small { "Placed " (time(hold.place_time)) } },
        match hold.review_due {
            true => badge(Tone::Bad, "Review due"),
            false => badge(Tone::Plain, "In effect"),
        },
        html! { (ground) (aside(&hold.note)) },
        match hold.conversation_id.as_str() {
            "" => html! { (text(&hold.subject)) (aside("All conversations of this person")) },
            id => html! { (code(id)) (aside("One conversation")) },
        },
        code(&hold.id),
    ]
}
