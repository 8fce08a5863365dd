//! Residency reports, built from the transparency log: where nodes and copies of the data are located.

use eunoe_core::StateView;
use eunoe_core::control;
use eunoe_evidence::{
    RESIDENCY_PAGE_ENTRIES, ResidencyError, ResidencyReport, SignedCheckpoint, residency_page,
};
use eunoe_proto::audit::ResidencyPage;
use eunoe_types::Fault;

use super::inclusion::proof;

const PAGE_ENTRIES: u64 = RESIDENCY_PAGE_ENTRIES as u64;

/// A whole report, or one of its pages.
pub struct ReportPart {
    /// One line of JSON.
    pub text: String,
    /// The page that follows, if any.
    pub next: Option<ResidencyPage>,
}

/// Returns the page after the one that starts at `first`.
fn page_after(first: u64, count: u64) -> Option<ResidencyPage> {
    let first = first.checked_add(PAGE_ENTRIES).filter(|next| *next < count)?;
    Some(ResidencyPage { first, count })
}

fn leaf(view: &dyn StateView, index: u64) -> Result<Vec<u8>, Fault> {
    control::event(view, index)?.ok_or_else(|| Fault::broken("a leaf of the transparency log is missing"))
}

fn leaves(view: &dyn StateView, indexes: &[u64]) -> Result<Vec<Vec<u8>>, Fault> {
    indexes.iter().map(|index| leaf(view, *index)).collect()
}

/// Builds the report, or its first page, for the log's last residency summary. Returns `None` unless there is one and the
/// checkpoint includes it.
pub(super) fn report(
    view: &dyn StateView,
    signed: &SignedCheckpoint,
    policy_sha256: [u8; 32],
) -> Result<Option<Result<ReportPart, ResidencyError>>, Fault> {
    let size = signed.checkpoint().size();
    let residency = control::summarised_residency(view)?;
    let Some(residency) = residency.filter(|residency| residency.summary < size) else {
        return Ok(None);
    };
    let entries = (
        leaves(view, &residency.entries)?,
        leaves(view, &residency.measured)?,
    );
    let summary = (
        leaf(view, residency.summary)?,
        proof(view, residency.summary, signed)?,
    );
    if residency.count > residency.entries.len() as u64 {
        return Ok(Some(Ok(ReportPart {
            text: ResidencyReport::first_page(policy_sha256, entries, summary),
            next: page_after(0, residency.count),
        })));
    }
    let report = ResidencyReport::assemble(policy_sha256, entries, summary);
    Ok(Some(report.map(|report| ReportPart {
        text: report.to_string(),
        next: None,
    })))
}

/// Builds a page after the first, if the log has it. Residency entries never change, so every node can do so without the
/// summary.
pub(super) fn page(view: &dyn StateView, page: ResidencyPage) -> Result<Option<ReportPart>, Fault> {
    let ResidencyPage { first, count } = page;
    let is_stored =
        first % PAGE_ENTRIES == 0 && first < count && count <= control::residency_entry_count(view)?;
    let Some(position) = usize::try_from(first).ok().filter(|_| is_stored) else {
        return Ok(None);
    };
    let indexes = control::residency_leaves(view, first..count.min(first + PAGE_ENTRIES))?;
    Ok(Some(ReportPart {
        text: residency_page(position, &leaves(view, &indexes)?),
        next: page_after(first, count),
    }))
}
