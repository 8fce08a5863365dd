//! The nodes' StatefulSets and pods.

use std::collections::BTreeMap;

use eunoe_cli_common::failure::Failure;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition, PodStatus, Service};

use super::manager::Manager;
use super::wait::{self, Poll};

/// A node's StatefulSet, and its pod if it has one.
pub(super) struct Workload {
    pub(super) set: StatefulSet,
    pub(super) pod: Option<Pod>,
}

/// The workloads by node id.
pub(super) type Workloads = BTreeMap<u64, Workload>;

pub(super) async fn list(manager: &Manager) -> Result<Workloads, Failure> {
    let name = &manager.release.name;
    let labels = format!("app.kubernetes.io/name=eunoe,app.kubernetes.io/instance={name},!eunoe/hand-over");
    let pods = manager.api.of::<Pod>().list(&labels).await?.into_iter();
    let mut pods: BTreeMap<u64, Pod> = pods
        .filter_map(|pod| Some((node_id(pod.metadata.labels.as_ref())?, pod)))
        .collect();
    let sets = manager.api.of::<StatefulSet>().list(&labels).await?;
    let with_pod = |set: StatefulSet| {
        let selector = set
            .spec
            .as_ref()
            .and_then(|spec| spec.selector.match_labels.as_ref());
        let id = node_id(set.metadata.labels.as_ref()).or_else(|| node_id(selector))?;
        let pod = pods.remove(&id);
        Some((id, Workload { set, pod }))
    };
    Ok(sets.into_iter().filter_map(with_pod).collect())
}

fn node_id(labels: Option<&BTreeMap<String, String>>) -> Option<u64> {
    labels?.get("eunoe/node")?.parse().ok()
}

/// Returns the listed nodes whose pods are ready.
pub(super) fn ready(manager: &Manager, workloads: &Workloads) -> Vec<u64> {
    let ready = workloads
        .iter()
        .filter(|(id, workload)| manager.release.lists(**id) && workload.is_ready());
    ready.map(|(id, _)| *id).collect()
}

/// Deletes a node's StatefulSet. Its volume stays.
pub(super) async fn stop(manager: &Manager, id: u64) -> Result<(), Failure> {
    manager
        .api
        .of::<StatefulSet>()
        .delete(&manager.release.object(id))
        .await
}

/// Waits until a stopped node's process has ended.
pub(super) async fn await_end(manager: &Manager, id: u64) -> Result<(), Failure> {
    wait::until(manager.release.step_timeout(), async || {
        let pod = manager.api.of::<Pod>().get(&manager.release.pod(id)).await?;
        Ok(pod.map_or(Poll::Done(()), |_| {
            Poll::Waiting(format!("node {id} is stopping"))
        }))
    })
    .await
}

/// Deletes the jobs of an earlier restore, which lock the old nodes' vaults. Helm forgets those of a failed one.
pub(super) async fn end_hand_overs(manager: &Manager) -> Result<(), Failure> {
    let name = &manager.release.name;
    let labels = format!("app.kubernetes.io/name=eunoe-hand-over,app.kubernetes.io/instance={name}");
    let jobs = manager.api.of::<Job>();
    for job in &jobs.list(&labels).await? {
        if let Some(name) = &job.metadata.name {
            jobs.delete(name).await?;
        }
    }
    Ok(())
}

/// Deletes a node's StatefulSet and Service. Helm would leave behind those that a failed upgrade created.
pub(super) async fn delete(manager: &Manager, id: u64) -> Result<(), Failure> {
    let name = manager.release.object(id);
    manager.api.of::<StatefulSet>().delete(&name).await?;
    manager.api.of::<Service>().delete(&name).await
}

impl Workload {
    fn status(&self) -> Option<&PodStatus> {
        self.pod.as_ref()?.status.as_ref()
    }

    fn conditions(&self) -> &[PodCondition] {
        self.status()
            .and_then(|status| status.conditions.as_deref())
            .unwrap_or_default()
    }

    fn containers(&self) -> &[ContainerStatus] {
        self.status()
            .and_then(|status| status.container_statuses.as_deref())
            .unwrap_or_default()
    }

    pub(super) fn is_ready(&self) -> bool {
        let mut conditions = self.conditions().iter();
        !self.is_terminating() && conditions.any(|each| each.type_ == "Ready" && each.status == "True")
    }

    /// Returns whether the node's process runs, and may therefore hold the root key.
    pub(super) fn is_running(&self) -> bool {
        self.containers()
            .iter()
            .any(|each| each.name == "eunoed" && runs(each))
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.pod
            .as_ref()
            .is_some_and(|pod| pod.metadata.deletion_timestamp.is_some())
    }

    /// Returns whether the StatefulSet's status describes its current template.
    pub(super) fn is_observed(&self) -> bool {
        self.set
            .status
            .as_ref()
            .and_then(|status| status.observed_generation)
            == self.set.metadata.generation
    }

    pub(super) fn is_outdated(&self) -> bool {
        let wanted = self
            .set
            .status
            .as_ref()
            .and_then(|status| status.update_revision.as_ref());
        self.pod.as_ref().is_some_and(|pod| {
            let labels = pod.metadata.labels.as_ref();
            labels.and_then(|labels| labels.get("controller-revision-hash")) != wanted
        })
    }

    /// Describes why the pod does not run or is not ready.
    pub(super) fn obstacle(&self) -> String {
        let init = self
            .status()
            .and_then(|status| status.init_container_statuses.as_deref());
        let mut containers = init.unwrap_or_default().iter().chain(self.containers());
        let stopped = containers.find(|each| !each.ready && !runs(each));
        let unscheduled = self
            .conditions()
            .iter()
            .find(|each| each.reason.as_deref() == Some("Unschedulable"));
        let cause = stopped
            .and_then(why_stopped)
            .or_else(|| unscheduled?.message.as_deref());
        match (self.pod.is_none(), self.is_terminating(), cause) {
            (true, _, _) => "it has no pod".to_owned(),
            (false, true, _) => "its pod is stopping".to_owned(),
            (false, false, Some(cause)) => format!("its pod does not run: {cause}"),
            (false, false, None) => "its pod is not ready".to_owned(),
        }
    }
}

fn runs(container: &ContainerStatus) -> bool {
    container
        .state
        .as_ref()
        .is_some_and(|state| state.running.is_some())
}

/// Returns the last line that the container logged, or why it waits.
fn why_stopped(container: &ContainerStatus) -> Option<&str> {
    let ended = container
        .last_state
        .as_ref()
        .and_then(|state| state.terminated.as_ref());
    let last_line = ended.and_then(|ended| ended.message.as_deref()?.lines().last());
    last_line.or_else(|| container.state.as_ref()?.waiting.as_ref()?.reason.as_deref())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn workload(pod: Value) -> Workload {
        let set = json!({"status": {"updateRevision": "new"}});
        Workload {
            set: serde_json::from_value(set).unwrap(),
            pod: serde_json::from_value(pod).unwrap(),
        }
    }

    #[test]
    fn a_pod_that_is_stopping_is_not_ready() {
        let mut pod = json!({
            "metadata": {"labels": {"controller-revision-hash": "old"}},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        });
        assert!(workload(pod.clone()).is_ready() && workload(pod.clone()).is_outdated());
        pod["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(!workload(pod).is_ready());
        assert!(!workload(Value::Null).is_outdated());
    }

    #[test]
    fn the_obstacle_quotes_the_container_that_failed_first() {
        let waiting = |reason| json!({"waiting": {"reason": reason}});
        let pod = json!({"status": {
            "initContainerStatuses": [
                {"ready": true, "state": {"terminated": {}}},
                {"state": waiting("CrashLoopBackOff"), "lastState": {"terminated": {"message": "a\nrefused\n"}}},
            ],
            "containerStatuses": [{"name": "eunoed", "state": waiting("PodInitializing")}],
        }});
        assert_eq!(workload(pod).obstacle(), "its pod does not run: refused");
        let pod = json!({"status": {"conditions": [{"reason": "Unschedulable", "message": "0/3 fit"}]}});
        assert_eq!(workload(pod).obstacle(), "its pod does not run: 0/3 fit");
    }
}
