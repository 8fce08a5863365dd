//! What needs attention: the next deadlines, and the findings of `eunoe doctor`.

use eunoe_client::accountability_types::{Finding, Severity};
use eunoe_views::findings::{Tally, check_title};
use eunoe_views::page::wording::counted;
use eunoe_views::queries::{check_cluster, check_tenant};
use maud::{Html, html};

use super::{people, urgent};
use crate::layout::{BREACHES, CASES, ERASURES, HOLDS};
use crate::problem::{Problem, ask};
use crate::visit::Visit;
use crate::widgets::{Tone, badge, card, prose, text};

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let global = &visit.global;
    let (urgent, cluster, tenant) = tokio::join!(
        Box::pin(urgent::list(visit)),
        ask(check_cluster(global)),
        ask(check_tenant(global))
    );
    let is_failing = cluster
        .iter()
        .flatten()
        .any(|finding| finding.severity() == Severity::Failure);
    // A DPO's own token may not read the cluster's health, which is no problem of theirs.
    let is_hidden = urgent.is_some() && cluster.as_ref().is_err_and(|problem| problem.reason == "ROLE");
    let health = html! { @if !is_hidden { (card("Cluster health", checks(cluster))) } };
    Ok(html! {
        @if is_failing { (health) }
        @if let Some(urgent) = urgent {
            (urgent)
            @if !visit.console.is_read_only { (people::search_form(visit)) }
        }
        (card("Data protection duties", checks(tenant)))
        @if !is_failing { (health) }
    })
}

fn checks(findings: Result<Vec<Finding>, Problem>) -> Html {
    let mut findings = match findings {
        Ok(findings) => findings,
        Err(problem) => return problem.notice(),
    };
    findings.sort_by_key(|finding| result(finding).0);
    let (open, passed) = findings.split_at(findings.partition_point(|one| result(one).0 < Tone::Good));
    html! {
        p.soft { (Tally::of(&findings).text()) }
        @if open.is_empty() { p.empty { "Nothing needs attention." } } @else { (list(open)) }
        @if !passed.is_empty() {
            details {
                summary { (counted(passed.len() as u64, "passed check", "passed checks")) }
                (list(passed))
            }
        }
    }
}

fn result(finding: &Finding) -> (Tone, &'static str) {
    match finding.severity() {
        Severity::Failure => (Tone::Bad, "Failed"),
        Severity::Warning | Severity::Unspecified => (Tone::Warn, "Warning"),
        Severity::Ok => (Tone::Good, "Passed"),
    }
}

/// Returns the address of the page on which a finding is fixed, and the text of its link.
fn fixing_page(finding: &Finding) -> Option<(&'static str, &'static str)> {
    Some(match finding.check.as_str() {
        "cases" => (CASES.path, "Answer the open cases"),
        "holds" => (HOLDS.path, "Review the holds and deferred erasures"),
        "breaches" => (BREACHES.path, "Update the breaches"),
        "readers" => (BREACHES.path, "Record a breach"),
        "notifications" => (ERASURES.path, "See the pending notifications"),
        "brake" => ("brake", "Release or cancel the braked erasures"),
        _ => return None,
    })
}

fn list(findings: &[Finding]) -> Html {
    html! {
        ul.findings {
            @for finding in findings {
                @let (tone, label) = result(finding);
                li {
                    (badge(tone, label))
                    div {
                        p {
                            strong { (text(&check_title(finding))) } " "
                            span.soft { (text(&finding.article)) }
                        }
                        p { (prose(&finding.message)) }
                        @if !finding.fix.is_empty() {
                            @if let Some((path, label)) = fixing_page(finding) { p { a href=(path) { (label) } } }
                            p.soft { "Fix: " (prose(&finding.fix)) }
                        }
                    }
                }
            }
        }
    }
}
