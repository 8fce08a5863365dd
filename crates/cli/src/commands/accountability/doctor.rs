//! `eunoe doctor`: checks the cluster or a tenant, and states how to fix each problem.

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_views::findings::{Tally, finding_json, finding_text, unchecked};
use eunoe_views::queries::{check_cluster, check_policies, check_tenant};

/// `eunoe doctor`
#[derive(Args)]
pub(crate) struct DoctorArgs {
    /// Check the tenant's documents, recipients and deadlines (role dpo or auditor) instead of the cluster
    /// (role operator). Without a tenant, name all that have no processing policy
    #[arg(long)]
    gdpr: bool,
    /// Exit with 1 for a warning too, not only for a failure
    #[arg(long)]
    strict: bool,
    /// Also write a ZIP archive for a bug report: the status, the findings, and each node's version, metrics and settings.
    /// It has the nodes' addresses, but no secret and no personal data
    #[arg(long, value_name = "FILE", conflicts_with = "gdpr")]
    bundle: Option<PathBuf>,
}

/// Runs the command.
pub(crate) async fn run(global: &Global, arguments: DoctorArgs) -> Result<(), Failure> {
    let findings = if arguments.gdpr && global.tenant.is_none() {
        check_policies(global).await?
    } else if arguments.gdpr {
        check_tenant(global).await?
    } else {
        let checked = check_cluster(global).await;
        checked.unwrap_or_else(|failure| vec![unchecked(&failure)])
    };
    for finding in &findings {
        output::result(global.output, &finding_json(finding), || finding_text(finding))?;
    }
    let tally = Tally::of(&findings);
    if global.output == Output::Text {
        output::bytes(format!("{}\n", tally.text()).as_bytes())?;
    }
    if let Some(path) = &arguments.bundle {
        Box::pin(super::bundle::write(global, path, &findings)).await?;
    }
    tally.verdict(arguments.strict)
}
