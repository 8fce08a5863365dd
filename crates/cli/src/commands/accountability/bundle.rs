//! `eunoe doctor --bundle`. What cannot be fetched is listed in the archive, because a broken cluster needs it most.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::context::operator_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::accountability_types::Finding;
use eunoe_client::cluster_types::{DescribeNodeResponse, Node, NodeState};
use eunoe_views::cluster::status::status_json;
use eunoe_views::export::{Archive, Store as _};
use eunoe_views::findings::finding_json;
use serde_json::{Value, json};

const BYTES_MAX: usize = 256 << 20;
const NODE_TIMEOUT: Duration = Duration::from_secs(10);

/// Asks a node at its own address, or else at the one that the context has for it.
async fn describe(global: &Global, node: &Node) -> Result<DescribeNodeResponse, Failure> {
    let ask = async |endpoint, id| -> Result<_, Failure> {
        let only = Global {
            endpoint,
            node: id,
            ..global.clone()
        };
        let described = operator_client(&only, Some(NODE_TIMEOUT))
            .await?
            .cluster()
            .describe_node()
            .await?;
        let other = || Failure::local("another node answers at its address");
        Some(described)
            .filter(|it| it.node_id == node.id)
            .ok_or_else(other)
    };
    if !node.reachable {
        return Err(Failure::local("it does not respond"));
    }
    match ask(vec![node.client_address.clone()], None).await {
        Err(failure) => ask(Vec::new(), Some(node.id)).await.or(Err(failure)),
        described => described,
    }
}

pub(super) async fn write(global: &Global, path: &Path, findings: &[Finding]) -> Result<(), Failure> {
    if files::is_stdout(path) {
        return Err(Failure::usage(
            "--bundle needs a file, because the findings go to standard output",
        ));
    }
    let findings = Value::from_iter(findings.iter().map(finding_json));
    let mut entries = vec![("findings.json".to_owned(), format!("{findings:#}\n"))];
    let mut versions = json!({"eunoe": env!("CARGO_PKG_VERSION")});
    let mut missing = Vec::new();
    let status = async { Ok::<_, Failure>(operator_client(global, None).await?.cluster().status().await?) };
    let status = status
        .await
        .inspect_err(|failure| missing.push(format!("the status: {failure}")));
    entries.extend(
        status
            .iter()
            .map(|it| ("status.json".to_owned(), format!("{:#}\n", status_json(it)))),
    );
    let nodes = status.iter().flat_map(|status| &status.nodes);
    for node in nodes.filter(|node| node.state() != NodeState::Removed && !node.recovery) {
        let name = format!("node-{}", node.id);
        match Box::pin(describe(global, node)).await {
            Ok(described) => {
                versions[&name] = described.version.into();
                entries.push((format!("{name}/metrics.txt"), described.metrics));
                entries.push((format!("{name}/settings.txt"), described.settings));
            }
            Err(failure) => missing.push(format!("node {}: {failure}", node.id)),
        }
    }
    entries.push(("versions.json".to_owned(), format!("{versions:#}\n")));
    entries.extend((!missing.is_empty()).then(|| ("missing.txt".to_owned(), missing.join("\n") + "\n")));
    let mut archive = Archive::new(BYTES_MAX);
    for (name, text) in entries {
        let added = archive.create(&name).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            archive.close(&name, file)
        });
        added.map_err(|error| Failure::file("write", path, &error))?;
    }
    files::write_bytes(path, &archive.into_bytes()?, Access::Private)?;
    missing
        .iter()
        .for_each(|it| output::warn(global.output, &format!("the bundle lacks {it}")));
    if global.output == Output::Text {
        output::note(&format!("wrote {}", path.display()));
    }
    Ok(())
}
