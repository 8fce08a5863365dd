//! `eunoe cluster suspend|admit|declare|document|site|within|readers`: residency commands. They record node
//! locations, jurisdictions and the third countries from which clients may read.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::digest_of;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{
    DeclareNodeRequest, DocumentKind, RecordSiteRequest, RecordTransferRequest, SuspensionReason,
    TransferInstrument,
};
use eunoe_views::cluster::status::print_node;
use serde_json::json;

/// `eunoe cluster suspend`
#[derive(Args)]
pub(crate) struct SuspendArgs {
    /// Id of the node
    id: u64,
    /// Reason for the suspension
    #[arg(long)]
    reason: Reason,
    /// Evidence file. You keep the file, and its SHA-256 is recorded in the transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster admit`
#[derive(Args)]
pub(crate) struct AdmitArgs {
    /// Id of the suspended node
    id: u64,
    /// Evidence that the node is at its declared site. You keep the file, and its SHA-256 is recorded in the
    /// transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster declare`
#[derive(Args)]
pub(crate) struct DeclareArgs {
    /// Id of the node
    id: u64,
    /// Country of the node's operator, for example de
    #[arg(long, value_name = "COUNTRY")]
    operator: String,
    /// Country of the company that controls the node's hosting provider
    #[arg(long, value_name = "COUNTRY")]
    provider: String,
    /// Evidence for both countries and the site. You keep the file, and its SHA-256 is recorded in the
    /// transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster document`
#[derive(Args)]
pub(crate) struct DocumentArgs {
    /// Id of the node
    id: u64,
    /// Source of the document
    #[arg(long)]
    of: DocumentOf,
    /// The document. You keep the file, and its SHA-256 is recorded in the transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// The source of a location document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DocumentOf {
    /// The hosting provider, for example a document that `eunoe verify machine` checks
    Provider,
    /// The network: who owns the node's addresses, and where they are routed
    Network,
    /// The machine itself: a TPM or confidential computing quote
    Hardware,
}

impl From<DocumentOf> for DocumentKind {
    fn from(of: DocumentOf) -> Self {
        match of {
            DocumentOf::Provider => Self::Provider,
            DocumentOf::Network => Self::Network,
            DocumentOf::Hardware => Self::Hardware,
        }
    }
}

/// `eunoe cluster site`
#[derive(Args)]
pub(crate) struct SiteArgs {
    /// The site as nodes declare it, for example de/fra/fra1
    site: String,
    /// Latitude and longitude in degrees, with three decimals each, for example 50.110,8.682
    #[arg(long, value_name = "LAT,LON", allow_hyphen_values = true)]
    at: String,
    /// Evidence for the coordinates. You keep the file, and its SHA-256 is recorded in the transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster distance-limit`
#[derive(Args)]
pub(crate) struct DistanceLimitArgs {
    /// Maximum distance from a majority of the other nodes in kilometres, or 0 for no limit. Use twice the
    /// distance that `eunoe verify residency` currently reports
    km: u32,
}

/// `eunoe cluster transfer-instrument`
#[derive(Args)]
pub(crate) struct TransferInstrumentArgs {
    /// Country code, for example us
    country: String,
    /// Transfer instrument under which data may be sent there
    #[arg(long)]
    on: Instrument,
    /// The instrument, or the document that ended it. You keep the file, and its SHA-256 is recorded in the
    /// transparency log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// The legal safeguard that binds recipients of data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Instrument {
    /// Standard contractual clauses
    Scc,
    /// Binding corporate rules
    Bcr,
    /// Revoke the instrument, so that clients in that country are rejected
    None,
}

impl From<Instrument> for TransferInstrument {
    fn from(instrument: Instrument) -> Self {
        match instrument {
            Instrument::Scc => Self::Scc,
            Instrument::Bcr => Self::Bcr,
            Instrument::None => Self::None,
        }
    }
}

/// Why a node is suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Reason {
    /// The node is at another location
    Moved,
    /// The evidence for the node's location has expired or never existed
    NoEvidence,
    /// Evidence contradicts the node's declared location
    Contradicted,
    /// Another reason, given in the evidence
    Other,
}

impl From<Reason> for SuspensionReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Moved => Self::Moved,
            Reason::NoEvidence => Self::NoEvidence,
            Reason::Contradicted => Self::Contradicted,
            Reason::Other => Self::Other,
        }
    }
}

pub(crate) async fn suspend(
    global: &Global,
    cluster: &Cluster<'_>,
    args: &SuspendArgs,
) -> Result<(), Failure> {
    let evidence = digest_of(&args.evidence)?;
    let node = cluster.suspend_node(args.id, args.reason.into(), evidence);
    print_node(global, &node.await?)?;
    let warning = format!(
        "keep the disk and the vault of node {}: if another node is lost, the data may depend on them. \
         `eunoe cluster status` shows what can still be lost",
        args.id
    );
    output::warn(global.output, &warning);
    Ok(())
}

pub(crate) async fn admit(global: &Global, cluster: &Cluster<'_>, args: &AdmitArgs) -> Result<(), Failure> {
    let evidence = digest_of(&args.evidence)?;
    print_node(global, &cluster.readmit_node(args.id, evidence).await?)
}

pub(crate) async fn declare(
    global: &Global,
    cluster: &Cluster<'_>,
    args: DeclareArgs,
) -> Result<(), Failure> {
    let request = DeclareNodeRequest {
        node_id: args.id,
        operator_country: args.operator,
        provider_country: args.provider,
        evidence_sha256: digest_of(&args.evidence)?.to_vec().into(),
    };
    cluster.declare_node(request).await?;
    output::result(global.output, &json!({"id": args.id, "declared": true}), || {
        format!(
            "recorded the declaration for node {} in the transparency log",
            args.id
        )
    })
}

pub(crate) async fn record_document(
    global: &Global,
    cluster: &Cluster<'_>,
    args: &DocumentArgs,
) -> Result<(), Failure> {
    let id = args.id;
    let evidence = digest_of(&args.evidence)?;
    cluster.record_document(id, args.of.into(), evidence).await?;
    output::result(global.output, &json!({"id": id, "recorded": true}), || {
        format!("recorded the document for node {id} in the transparency log")
    })
}

pub(crate) async fn record_site(
    global: &Global,
    cluster: &Cluster<'_>,
    args: SiteArgs,
) -> Result<(), Failure> {
    let request = RecordSiteRequest {
        site: args.site.clone(),
        coordinates: args.at,
        evidence_sha256: digest_of(&args.evidence)?.to_vec().into(),
    };
    let nodes = cluster.record_site(request).await?;
    output::result(
        global.output,
        &json!({"site": args.site, "recorded": true, "nodes": nodes}),
        || site_text(&args.site, &nodes),
    )
}

fn site_text(site: &str, nodes: &[u64]) -> String {
    let warning = match nodes {
        [] => "; NO ADMITTED NODE has this site: check the spelling, unless its first node has yet to join",
        _ => "",
    };
    format!("recorded the location of {site} in the transparency log{warning}")
}

pub(crate) async fn limit_distance(
    global: &Global,
    cluster: &Cluster<'_>,
    limit: &DistanceLimitArgs,
) -> Result<(), Failure> {
    cluster.limit_distance(limit.km).await?;
    output::result(global.output, &json!({"within_km": limit.km}), || {
        match limit.km {
            0 => "the distance limit is removed".to_owned(),
            km => {
                format!(
                    "from now on, a node is suspended if a majority of nodes cannot measure it to be \
                     within {km} km"
                )
            }
        }
    })
}

pub(crate) async fn record_transfer(
    global: &Global,
    cluster: &Cluster<'_>,
    args: TransferInstrumentArgs,
) -> Result<(), Failure> {
    let request = RecordTransferRequest {
        country: args.country.clone(),
        instrument: TransferInstrument::from(args.on).into(),
        evidence_sha256: digest_of(&args.evidence)?.to_vec().into(),
    };
    cluster.record_transfer(request).await?;
    let country = args.country;
    let allowed = args.on != Instrument::None;
    output::result(
        global.output,
        &json!({"country": country, "may_read": allowed}),
        || match allowed {
            true => format!("clients in {country} may read from now on"),
            false => {
                format!("clients in {country} may read only if EEA law or an adequacy decision covers them")
            }
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_without_nodes_is_recorded_with_a_warning() {
        let text_for = |nodes: &[u64]| site_text("de/fra/fra1", nodes);
        assert_eq!(
            text_for(&[1, 2]),
            "recorded the location of de/fra/fra1 in the transparency log"
        );
        assert!(text_for(&[]).contains("in the transparency log; NO ADMITTED NODE"));
    }
}
