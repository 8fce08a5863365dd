//! The files that scripts read: `context.toml` and `ready.json`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use eunoe_cli_common::context::{ContextFile, Identity, NodeEndpoint};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_types::Role;
use serde::{Deserialize, Serialize};

use super::authority::{Authority, ca_name, cert_name, key_name};
use super::layout::{Cluster, Layout};
use super::processes::Processes;

/// The contents of `ready.json`. All lists are ordered by node id.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Ready {
    pub(super) ids: Vec<u64>,
    pub(super) endpoints: Vec<String>,
    pub(super) admin: Vec<String>,
    pub(super) pids: Vec<u32>,
    pub(super) data_dirs: Vec<PathBuf>,
}

/// Writes both files. `ready.json` is written last, because its presence signals that the other exists.
pub(super) fn write(layout: &Layout, cluster: &Cluster) -> Result<Ready, Failure> {
    Authority::issue_missing_roles(&layout.tls(), &cluster.realm)?;
    context(cluster).update(&layout.context_file())?;
    let ready = ready(layout, cluster, &Processes::read(layout)?);
    let path = layout.ready_file();
    let text = serde_json::to_string(&ready).map_err(|error| Failure::file("write", &path, &error))?;
    files::write(&path, &format!("{text}\n"), files::Access::Public)?;
    Ok(ready)
}

fn ready(layout: &Layout, cluster: &Cluster, processes: &Processes) -> Ready {
    let started = cluster.admitted().filter_map(|node| {
        let process = processes.nodes.get(&node.id)?;
        Some((node, process.pid))
    });
    let mut ready = Ready {
        ids: Vec::new(),
        endpoints: Vec::new(),
        admin: Vec::new(),
        pids: Vec::new(),
        data_dirs: Vec::new(),
    };
    for (node, pid) in started {
        ready.ids.push(node.id);
        ready.endpoints.push(node.client.clone());
        ready.admin.push(node.admin.clone());
        ready.pids.push(pid);
        ready.data_dirs.push(layout.data_dir(node.id));
    }
    ready
}

fn context(cluster: &Cluster) -> ContextFile {
    let tls = Path::new("tls");
    let identity = |role: Role| {
        let name = role.name();
        let cert = tls.join(cert_name(name));
        let key = tls.join(key_name(name));
        (name.to_owned(), Identity { cert, key })
    };
    let roles: BTreeMap<_, _> = Role::ALL.into_iter().map(identity).collect();
    let nodes = cluster.admitted();
    let nodes: Vec<_> = nodes
        .map(|node| NodeEndpoint {
            id: node.id,
            endpoint: node.client.clone(),
        })
        .collect();
    ContextFile {
        token_file: None,
        http_url: nodes.first().map(|node| format!("https://{}", node.endpoint)),
        endpoints: nodes.iter().map(|node| node.endpoint.clone()).collect(),
        ca: tls.join(ca_name()),
        server_name: "localhost".to_owned(),
        roles,
        nodes,
    }
}

#[cfg(test)]
mod tests {
    use super::super::layout::ClusterOptions;
    use super::super::processes::Process;
    use super::*;

    #[tokio::test]
    async fn scripts_find_endpoints_pids_and_certificates() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let options = ClusterOptions {
            nodes: Some(2),
            ..ClusterOptions::default()
        };
        let cluster = Cluster::open_or_create(&layout, &options).unwrap();
        let me = Process::of(std::process::id()).unwrap();
        for id in [1, 2] {
            Processes::record(&layout, id, &me).await.unwrap();
        }
        // A directory of an earlier release has no certificate for this role.
        for file in ["recipient.pem", "recipient.key"] {
            std::fs::remove_file(layout.tls().join(file)).unwrap();
        }
        write(&layout, &cluster).unwrap();

        let text = std::fs::read_to_string(layout.ready_file()).unwrap();
        let root = layout.root().display();
        let pid = me.pid;
        let [one, two] = cluster.nodes.as_slice() else {
            panic!()
        };
        assert_eq!(
            text,
            format!(
                "{{\"ids\":[1,2],\"endpoints\":[\"{}\",\"{}\"],\"admin\":[\"{}\",\"{}\"],\"pids\":[{pid},{pid}],\
                 \"data_dirs\":[\"{root}/node-1\",\"{root}/node-2\"]}}\n",
                one.client, two.client, one.admin, two.admin
            )
        );
        let text = std::fs::read_to_string(layout.context_file()).unwrap();
        let context: ContextFile = toml::from_str(&text).unwrap();
        assert_eq!(context.endpoints, [one.client.clone(), two.client.clone()]);
        assert_eq!(context.http_url, Some(format!("https://{}", one.client)));
        for role in [
            "platform",
            "agent",
            "subject",
            "dpo",
            "auditor",
            "operator",
            "recipient",
        ] {
            let identity = &context.roles[role];
            assert!(layout.root().join(&identity.cert).is_file());
            assert!(layout.root().join(&identity.key).is_file());
        }
    }
}
