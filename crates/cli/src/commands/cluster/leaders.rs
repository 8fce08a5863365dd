//! `eunoe cluster set-leader-site` and `transfer-leader`.

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_views::cluster::status::leader_text;
use serde_json::json;

/// The arguments of `set-leader-site`.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct SiteArgs {
    /// A country, place or facility, such as de/fra
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    site: Option<String>,
    /// Let the cluster choose the leaders again
    #[arg(long)]
    clear: bool,
}

pub(super) async fn set_site(global: &Global, cluster: &Cluster<'_>, args: &SiteArgs) -> Result<(), Failure> {
    let site = args.site.as_deref().filter(|_| !args.clear);
    cluster.set_leader_site(site.unwrap_or_default()).await?;
    output::result(global.output, &json!({"leader_site": site}), || match site {
        Some(site) => format!("the voters at {site} are now preferred as leaders"),
        None => "the cluster now chooses the leaders".to_owned(),
    })
}

pub(super) async fn transfer(
    global: &Global,
    cluster: &Cluster<'_>,
    group: u32,
    to: u64,
) -> Result<(), Failure> {
    let transferred = cluster.pin_leader(group, to).await?;
    let leader = leader_text(transferred.leader);
    let json = json!({"group": group, "leader": transferred.leader, "pinned": transferred.pinned});
    output::result(global.output, &json, || {
        format!("group {group} is led by {leader}")
    })?;
    if transferred.leader != Some(to) {
        return Err(Failure::local(format!(
            "group {group} is led by {leader}, not by {to}"
        )));
    }
    if !transferred.pinned {
        output::note(
            "the transfer was not recorded, so the preferred leader gets the group back: that needs a quorum of the \
             control group",
        );
    }
    Ok(())
}
