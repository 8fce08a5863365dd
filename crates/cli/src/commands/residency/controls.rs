//! `eunoe cluster suspend|admit|declare|document|site|within|readers`: what operators say of where nodes stand, whose law they are under, and who may
//! read elsewhere.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{
    DeclareNodeRequest, DocumentKind, RecordSiteRequest, RecordTransferRequest, SuspensionReason,
    TransferInstrument,
};
use serde_json::json;

use crate::commands::cluster::show::print_node;
use crate::common::failure::Failure;
use crate::common::files::digest_of;
use crate::common::options::Global;
use crate::common::output;

/// `eunoe cluster suspend`
#[derive(Args)]
pub(crate) struct SuspendArgs {
    /// Which node
    id: u64,
    /// Why
    #[arg(long)]
    reason: Reason,
    /// A file that shows it, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster admit`
#[derive(Args)]
pub(crate) struct AdmitArgs {
    /// Which node
    id: u64,
    /// A file that shows that it stands where it says, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster declare`
#[derive(Args)]
pub(crate) struct DeclareArgs {
    /// Which node
    id: u64,
    /// The country of whoever operates it, for example de
    #[arg(long, value_name = "COUNTRY")]
    operator: String,
    /// The country of the company that controls the provider of its machine
    #[arg(long, value_name = "COUNTRY")]
    provider: String,
    /// A file that shows both and the site, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster document`
#[derive(Args)]
pub(crate) struct DocumentArgs {
    /// Which node
    id: u64,
    /// Whose document it is
    #[arg(long)]
    of: DocumentOf,
    /// The document, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// Whose document it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DocumentOf {
    /// The provider of its machine: what `eunoe verify machine` reads, for example
    Provider,
    /// The network: who has its addresses, and where they are routed
    Network,
    /// The machine itself: a quote of a TPM or of confidential computing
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
    /// Which site, as nodes name it, for example de/fra/fra1
    site: String,
    /// Its latitude and longitude in degrees, with three decimals each, for example 50.110,8.682
    #[arg(long, value_name = "PLACE", allow_hyphen_values = true)]
    at: String,
    /// A file that shows it, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// `eunoe cluster within`
#[derive(Args)]
pub(crate) struct WithinArgs {
    /// How many kilometres from most others are too far: twice what `eunoe verify residency` says of now, or 0 for no limit
    km: u32,
}

/// `eunoe cluster readers`
#[derive(Args)]
pub(crate) struct ReadersArgs {
    /// The country, for example us
    country: String,
    /// On what data may go there
    #[arg(long)]
    on: Instrument,
    /// The file with it, or with what ended it, which you keep: its SHA-256 goes into the log
    #[arg(long, value_name = "FILE")]
    evidence: PathBuf,
}

/// What binds whoever receives data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Instrument {
    /// Standard contractual clauses
    Scc,
    /// Binding corporate rules
    Bcr,
    /// Nothing any more: clients there are refused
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
    /// It stands elsewhere
    Moved,
    /// What showed its place ran out, or was never there
    NoEvidence,
    /// Something speaks against the place that it names
    Contradicted,
    /// Anything else that the evidence says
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
    asked: &SuspendArgs,
) -> Result<(), Failure> {
    let evidence = digest_of(&asked.evidence)?;
    let node = cluster.suspend_node(asked.id, asked.reason.into(), evidence);
    print_node(global, &node.await?)
}

pub(crate) async fn admit(global: &Global, cluster: &Cluster<'_>, asked: &AdmitArgs) -> Result<(), Failure> {
    let evidence = digest_of(&asked.evidence)?;
    print_node(global, &cluster.readmit_node(asked.id, evidence).await?)
}

pub(crate) async fn declare(
    global: &Global,
    cluster: &Cluster<'_>,
    said: DeclareArgs,
) -> Result<(), Failure> {
    let request = DeclareNodeRequest {
        node_id: said.id,
        operator_country: said.operator,
        provider_country: said.provider,
        evidence_sha256: digest_of(&said.evidence)?.to_vec().into(),
    };
    cluster.declare_node(request).await?;
    output::result(global.output, &json!({"id": said.id, "declared": true}), || {
        format!("what is said of node {} is in the log", said.id)
    })
}

pub(crate) async fn record_document(
    global: &Global,
    cluster: &Cluster<'_>,
    said: &DocumentArgs,
) -> Result<(), Failure> {
    let (id, evidence) = (said.id, digest_of(&said.evidence)?);
    cluster.record_document(id, said.of.into(), evidence).await?;
    output::result(global.output, &json!({"id": id, "recorded": true}), || {
        format!("that there is this document about node {id} is in the log")
    })
}

pub(crate) async fn record_site(
    global: &Global,
    cluster: &Cluster<'_>,
    said: SiteArgs,
) -> Result<(), Failure> {
    let request = RecordSiteRequest {
        site: said.site.clone(),
        coordinates: said.at,
        evidence_sha256: digest_of(&said.evidence)?.to_vec().into(),
    };
    let nodes = cluster.record_site(request).await?;
    output::result(
        global.output,
        &json!({"site": said.site, "recorded": true, "nodes": nodes}),
        || site_text(&said.site, &nodes),
    )
}

fn site_text(site: &str, nodes: &[u64]) -> String {
    let warning = match nodes {
        [] => "; NO ADMITTED NODE has this site: look at its spelling, unless the first one is still to come",
        _ => "",
    };
    format!("where {site} is, is in the log{warning}")
}

pub(crate) async fn limit_distance(
    global: &Global,
    cluster: &Cluster<'_>,
    limit: &WithinArgs,
) -> Result<(), Failure> {
    cluster.limit_distance(limit.km).await?;
    output::result(global.output, &json!({"within_km": limit.km}), || {
        match limit.km {
            0 => "no node is suspended for its distance".to_owned(),
            km => {
                format!("nodes that most others do not show to be within {km} km are suspended from now on")
            }
        }
    })
}

pub(crate) async fn record_transfer(
    global: &Global,
    cluster: &Cluster<'_>,
    said: ReadersArgs,
) -> Result<(), Failure> {
    let request = RecordTransferRequest {
        country: said.country.clone(),
        instrument: TransferInstrument::from(said.on).into(),
        evidence_sha256: digest_of(&said.evidence)?.to_vec().into(),
    };
    cluster.record_transfer(request).await?;
    let (country, allowed) = (said.country, said.on != Instrument::None);
    output::result(
        global.output,
        &json!({"country": country, "may_read": allowed}),
        || match allowed {
            true => format!("clients in {country} may read from now on"),
            false => format!("clients in {country} may read only where the law or a decision covers that"),
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_where_no_node_stands_is_recorded_with_a_warning() {
        let said = |nodes: &[u64]| site_text("de/fra/fra1", nodes);
        assert_eq!(said(&[1, 2]), "where de/fra/fra1 is, is in the log");
        assert!(said(&[]).contains("in the log; NO ADMITTED NODE"));
    }
}
