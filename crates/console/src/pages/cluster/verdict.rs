//! The one verdict with which the cluster's page opens. It sums up the findings of `eunoe doctor`, so that the two
//! never disagree.

use eunoe_client::accountability_types::{Finding, Severity};
use eunoe_client::cluster_types::GetStatusResponse;
use eunoe_views::page::wording::counted;
use maud::{Html, html};

use super::has_quorum;
use crate::problem::Problem;
use crate::widgets::{Tone, prose};

/// The checks whose warnings are advice on the set-up. Any other warning is about how the cluster runs now.
const ADVICE: [&str; 3] = ["vaults", "receipts", "version"];
/// The findings that are listed. The overview has all.
const LISTED_MAX: usize = 4;

struct Verdict<'a> {
    tone: Tone,
    headline: &'static str,
    /// The worst first.
    problems: Vec<&'a Finding>,
    /// The number of other warnings.
    advice: usize,
}

fn is_advice(finding: &Finding, status: &GetStatusResponse) -> bool {
    let lacks_backups = finding.check == "backups" && status.backups.is_none();
    finding.severity() == Severity::Warning && (lacks_backups || ADVICE.contains(&finding.check.as_str()))
}

fn serves_everything(status: &GetStatusResponse) -> bool {
    let mut groups = status.groups.iter();
    !status.outdated
        && status.nodes.iter().any(|node| node.unsealed == Some(true))
        && groups.all(|group| group.leader.is_some() && has_quorum(group, status))
}

fn verdict<'a>(status: &GetStatusResponse, findings: &'a [Finding]) -> Verdict<'a> {
    let open = findings.iter().filter(|it| it.severity() != Severity::Ok);
    let (advice, mut problems): (Vec<_>, Vec<_>) = open.partition(|it| is_advice(it, status));
    problems.sort_by_key(|finding| finding.severity() != Severity::Failure);
    let (tone, headline) = match problems.first().map(|finding| finding.severity()) {
        _ if !serves_everything(status) => (Tone::Bad, "Outage: some or all data is not served"),
        Some(Severity::Failure) => (Tone::Bad, "At risk: act now"),
        Some(_) => (Tone::Warn, "Needs attention"),
        None => (Tone::Good, "Healthy"),
    };
    Verdict {
        tone,
        headline,
        problems,
        advice: advice.len(),
    }
}

pub(super) fn banner(status: &GetStatusResponse, findings: Result<Vec<Finding>, Problem>) -> Html {
    let findings = match findings {
        Ok(findings) => findings,
        Err(problem) => return problem.notice(),
    };
    let verdict = verdict(status, &findings);
    let passed = findings
        .iter()
        .filter(|it| ["nodes", "quorum"].contains(&it.check.as_str()));
    let unlisted = verdict.advice + verdict.problems.len().saturating_sub(LISTED_MAX);
    html! {
        section class={ "verdict " (verdict.tone.class()) } {
            h2 { (verdict.headline) }
            @if verdict.tone == Tone::Good { p { @for finding in passed { (prose(&finding.message)) " " } } }
            @for finding in verdict.problems.iter().take(LISTED_MAX) { p { (prose(&finding.message)) } }
            @if unlisted > 0 || !verdict.problems.is_empty() {
                p.more {
                    a href="./" { "The overview" } " says what to do"
                    @if unlisted > 0 { ", and has " (counted(unlisted as u64, "more finding", "more findings")) }
                    "."
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::cluster_types::{BackupStatus, Group, Node};

    use super::*;

    fn serving() -> GetStatusResponse {
        GetStatusResponse {
            nodes: vec![Node {
                unsealed: Some(true),
                ..Node::default()
            }],
            groups: vec![Group {
                leader: Some(1),
                ..Group::default()
            }],
            ..Default::default()
        }
    }

    fn headline(status: &GetStatusResponse, check: &str, severity: Severity) -> &'static str {
        let finding = Finding {
            check: check.to_owned(),
            severity: severity.into(),
            ..Finding::default()
        };
        verdict(status, &[finding]).headline
    }

    #[test]
    fn only_advice_leaves_a_cluster_healthy() {
        for (check, severity, expected) in [
            ("nodes", Severity::Ok, "Healthy"),
            ("vaults", Severity::Warning, "Healthy"),
            ("backups", Severity::Warning, "Healthy"),
            ("key-shares", Severity::Warning, "Needs attention"),
            ("a later release's", Severity::Warning, "Needs attention"),
            ("receipts", Severity::Failure, "At risk: act now"),
        ] {
            assert_eq!(headline(&serving(), check, severity), expected, "{check}");
        }
        let mut with_backups = serving();
        with_backups.backups = Some(BackupStatus::default());
        assert_eq!(
            headline(&with_backups, "backups", Severity::Warning),
            "Needs attention"
        );
    }

    #[test]
    fn a_group_without_a_leader_is_an_outage() {
        let mut status = serving();
        status.groups[0].leader = None;
        assert!(headline(&status, "nodes", Severity::Ok).starts_with("Outage"));
    }
}
