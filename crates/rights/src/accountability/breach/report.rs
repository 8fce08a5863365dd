//! Builds the report of a breach, with what its figures cannot show.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;

use eunoe_boxed::boxed;
use eunoe_chat::ledger::Flushed;
use eunoe_chat::ledger::flush::RETENTION_CLASS;
use eunoe_chat::wire::{stored_time, timestamp};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_proto::accountability::{Breach, BreachReport, BreachScope, BreachTotals, LedgerGap};
use eunoe_proto::policy::{ProcessingPolicy, Purpose};
use eunoe_types::{Kid, NodeId, TenantId, TimeMs};

use super::drafts;
use super::register::with_deadline;
use super::tally::Extent;
use crate::accountability::AccountabilityService;
use crate::accountability::wording::date;

fn sorted(purposes: &[&Purpose], field: fn(&Purpose) -> &Vec<String>) -> Vec<String> {
    let values: BTreeSet<&String> = purposes.iter().flat_map(|purpose| field(purpose)).collect();
    values.into_iter().cloned().collect()
}

/// Returns the report's figures and categories.
fn figures(mut extent: Extent, policy: ProcessingPolicy) -> BreachReport {
    if extent.has_all_purposes {
        extent
            .purposes
            .extend(policy.purposes.iter().map(|it| it.name.clone()));
    }
    let purposes: Vec<&Purpose> = policy
        .purposes
        .iter()
        .filter(|it| extent.purposes.contains(&it.name))
        .collect();
    let mut limitations = Vec::new();
    if extent.changes.is_some_and(|changes| !changes.covers_period) {
        limitations.push(OF_UNPROVEN_CHANGES.to_owned());
    }
    if purposes.len() < extent.purposes.len() {
        limitations.push(
            "The policy no longer has some of the purposes, so their categories are not listed.".to_owned(),
        );
    }
    BreachReport {
        subjects: extent.subjects,
        records: extent.records,
        subject_categories: sorted(&purposes, |it| &it.subject_categories),
        data_categories: sorted(&purposes, |it| &it.categories),
        special_categories: purposes.iter().any(|it| !it.special_category_ground.is_empty()),
        purposes: extent.purposes.into_iter().collect(),
        countries: extent.countries.into_iter().collect(),
        first_time: extent.reads.map(|(first, _)| timestamp(TimeMs(first))),
        last_time: extent.reads.map(|(_, last)| timestamp(TimeMs(last))),
        controller: policy.controller,
        changes: extent.changes,
        limitations,
        ..BreachReport::default()
    }
}

const OF_NODE: [&str; 3] = [
    "A running node has the keys, and the access ledger cannot show what an intruder read or changed there. The figures \
     count every person, including staff, and every conversation whose key exists now.",
    "People who were erased since the breach started are not counted, although their data may have been read.",
    "The node also had the data of the cluster's other tenants.",
];
const OF_STORAGE: [&str; 2] = [
    "The figures assume that no running node, no node's private keys, and too few key shares to reconstruct \
     the root key were compromised. Otherwise record a breach of a node.",
    "Metadata is not encrypted: times, sizes, the names of purposes and attributes, and random identifiers.",
];
const OF_UNSPLIT_ROOT: &str = "The root key of this cluster is not split, so a disk that has a node's key store \
     can decrypt everything. The figures count every person and conversation. A backup alone decrypts nothing.";
const OF_LEDGER: [&str; 4] = [
    "People who have since been erased are not counted, because their entries in the access ledger were erased \
     with them. Only the number of requests to erase a person remains.",
    "A crash under a release before 0.3.0 is not known as a gap, and lost the reads and changes of its last seconds.",
    "A change that failed after its checks, or an erasure that was cancelled or deferred, may be counted.",
    "The figures do not show what the credentials added, changes to the tenant's rules, or what other systems \
     passed on.",
];
const OF_UNPROVEN_CHANGES: &str = "Changes and erasures may be missing. The first releases did not record them, \
    and the access ledger does not show that recording began before the period started.";

fn describe(gap: &LedgerGap) -> String {
    // A date has no seconds, so the end is rounded up.
    let until = gap
        .until_time
        .map(|_| TimeMs(stored_time(gap.until_time).0.next_multiple_of(60_000)));
    let cause = match (gap.node_id, until) {
        (0, _) => "entries were lost".to_owned(),
        (node, Some(_)) => format!("node {node} stopped without storing its last entries"),
        (node, None) => format!("node {node} has not stored its last entries"),
    };
    format!(
        "The access ledger has a gap from {} to {}, because {cause}. The figures are lower bounds.",
        date(stored_time(gap.since_time)),
        until.map_or("now".to_owned(), date)
    )
}

impl AccountabilityService {
    /// Computes the report of a breach. `progress` receives the number of rows scanned.
    #[boxed]
    pub async fn breach_report(
        &self,
        tenant_id: &TenantId,
        id: &str,
        progress: &AtomicU64,
    ) -> ApiResult<BreachReport> {
        let read = self.named_breach(tenant_id, id).await?;
        let tenant = read.name.owner;
        let breach = read.value.breach.clone().unwrap_or_default();
        let lines = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>();
        let mut gaps = Vec::new();
        let (extent, limitations) = match breach.scope() {
            BreachScope::Node => (self.extent_of_tenant(tenant, progress).await?, lines(&OF_NODE)),
            BreachScope::Storage | BreachScope::Unspecified => {
                let root = self.context.groups.control().with_view(control::root)??;
                match root.is_some_and(|root| root.sharing.threshold > 1) {
                    true => (Extent::default(), lines(&OF_STORAGE)),
                    false => (
                        self.extent_of_tenant(tenant, progress).await?,
                        lines(&[OF_UNSPLIT_ROOT]),
                    ),
                }
            }
            BreachScope::Reader | BreachScope::Role | BreachScope::Recipient => {
                let flushed = self.ledger.flush_all_ledgers().await?;
                gaps = self.gaps_in_period(tenant, &breach, &flushed)?;
                let unknown = self.unknown_accesses(tenant, &breach, &flushed.unconfirmed)?;
                let limitations = [gaps.iter().map(describe).collect(), unknown, lines(&OF_LEDGER)].concat();
                (
                    self.extent_in_ledger(tenant, &read.value, progress).await?,
                    limitations,
                )
            }
        };
        let mut report = figures(
            extent,
            self.gate
                .rules(tenant)?
                .settings
                .policy
                .clone()
                .unwrap_or_default(),
        );
        report.limitations.extend(limitations);
        report.gaps = gaps;
        report.time = self.context.now();
        if let Some(changes) = &mut report.changes {
            changes.covers_period &= report.gaps.is_empty();
        }
        let totals = BreachTotals {
            time: report.time,
            subjects: report.subjects,
            records: report.records,
        };
        let highest = self.keep_totals(&read, totals).await?;
        if highest.subjects > report.subjects || highest.records > report.records {
            let sentence = format!(
                "The report of {} had higher figures, which still apply: people {}, records {}. People have since \
                 been erased, or entries have expired.",
                date(stored_time(highest.time)),
                highest.subjects,
                highest.records
            );
            report.limitations.insert(0, sentence);
            report.earlier = Some(highest);
        }
        report.summary = drafts::summary(&breach);
        report.authority_draft = drafts::for_authority(&report, &breach);
        report.people_draft = drafts::for_people(&report, &breach);
        report.breach = Some(with_deadline(breach, stored_time(report.time)));
        Ok(report)
    }

    /// Returns the ledger's gaps in a breach's period. A recipient may still hold whatever it pulled before.
    pub(super) fn gaps_in_period(
        &self,
        tenant: Kid,
        breach: &Breach,
        flushed: &Flushed,
    ) -> ApiResult<Vec<LedgerGap>> {
        if self.gate.rules(tenant)?.settings.policy.is_none() {
            return Ok(Vec::new());
        }
        let since = breach
            .since_time
            .filter(|_| breach.scope() != BreachScope::Recipient);
        let since = stored_time(since).max(self.policies.gaps_start(tenant)?);
        Ok(flushed.gaps(since, breach.until_time.map(|_| stored_time(breach.until_time))))
    }

    /// Describes the other reads and changes in a breach's period that the ledger does not have.
    fn unknown_accesses(
        &self,
        tenant: Kid,
        breach: &Breach,
        unconfirmed: &[NodeId],
    ) -> ApiResult<Vec<String>> {
        if self.gate.rules(tenant)?.settings.policy.is_none() {
            let gap = "No access ledger is kept without a processing policy, so the extent is unknown.";
            return Ok(vec![gap.to_owned()]);
        }
        // Whatever the rules were, no entry is older than the oldest day key that has not expired.
        let oldest = self.context.groups.control().with_view(|view| {
            let class = control::retention_class(view, &tenant, RETENTION_CLASS)?;
            control::buckets(view, tenant, class.unwrap_or_default(), None, 1)
        })??;
        let oldest = oldest
            .first()
            .map_or(TimeMs(0), |key| TimeMs(0).after_days(key.bucket.day.0));
        let start = stored_time(self.policies.policy_version(tenant, 1)?.put_time).max(oldest);
        let mut gaps = Vec::new();
        if breach.scope() == BreachScope::Recipient {
            gaps.push(format!(
                "The figures count all attributes that the recipient pulled from {} to the end of the period, \
                 because it may still hold them.",
                date(start)
            ));
        } else if stored_time(breach.since_time) < start {
            gaps.push(format!(
                "The access ledger is complete only from {}. Earlier reads and changes may be missing.",
                date(start)
            ));
        }
        let node = |node: &NodeId| {
            format!("Node {node} did not respond, so its latest reads and changes may be missing.")
        };
        gaps.extend(unconfirmed.iter().map(node));
        Ok(gaps)
    }
}
