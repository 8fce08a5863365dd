//! The nodes' StatefulSets and pods.

use std::collections::BTreeMap;

use eunoe_cli_common::failure::Failure;
use serde_json::Value;

use super::api::{JOBS, Kind, PODS, SERVICES, STATEFUL_SETS, items};
use super::manager::Manager;
use super::wait::{self, Poll};

/// A node's StatefulSet, and its pod or null.
pub(super) struct Workload {
    pub(super) set: Value,
    pub(super) pod: Value,
}

/// The workloads by node id.
pub(super) type Workloads = BTreeMap<u64, Workload>;

pub(super) fn list(manager: &Manager) -> Result<Workloads, Failure> {
    let name = &manager.release.name;
    let labels = format!("app.kubernetes.io/name=eunoe,app.kubernetes.io/instance={name},!eunoe/hand-over");
    let by_id = |kind: Kind| {
        let with_id = |object: Value| {
            let id: u64 = object["metadata"]["labels"]["eunoe/node"]
                .as_str()
                .or_else(|| object["spec"]["selector"]["matchLabels"]["eunoe/node"].as_str())?
                .parse()
                .ok()?;
            Some((id, object))
        };
        let objects = manager.api.list(kind, &labels)?.into_iter();
        Ok::<BTreeMap<u64, Value>, Failure>(objects.filter_map(with_id).collect())
    };
    let mut pods = by_id(PODS)?;
    let with_pod = |(id, set)| {
        let pod = pods.remove(&id).unwrap_or_default();
        (id, Workload { set, pod })
    };
    Ok(by_id(STATEFUL_SETS)?.into_iter().map(with_pod).collect())
}

/// Returns the listed nodes whose pods are ready.
pub(super) fn ready(manager: &Manager, workloads: &Workloads) -> Vec<u64> {
    let ready = workloads
        .iter()
        .filter(|(id, workload)| manager.release.lists(**id) && workload.is_ready());
    ready.map(|(id, _)| *id).collect()
}

/// Deletes a node's StatefulSet. Its volume stays.
pub(super) fn stop(manager: &Manager, id: u64) -> Result<(), Failure> {
    manager.api.delete(STATEFUL_SETS, &manager.release.object(id))
}

/// Waits until a stopped node's process has ended.
pub(super) async fn await_end(manager: &Manager, id: u64) -> Result<(), Failure> {
    wait::until(manager.release.step_timeout(), async || {
        let pod = manager.api.get(PODS, &manager.release.pod(id))?;
        Ok(pod.map_or(Poll::Done(()), |_| {
            Poll::Waiting(format!("node {id} is stopping"))
        }))
    })
    .await
}

/// Deletes the jobs of an earlier restore, which lock the old nodes' vaults. Helm forgets those of a failed one.
pub(super) fn end_hand_overs(manager: &Manager) -> Result<(), Failure> {
    let name = &manager.release.name;
    let labels = format!("app.kubernetes.io/name=eunoe-hand-over,app.kubernetes.io/instance={name}");
    for job in manager.api.list(JOBS, &labels)? {
        if let Some(name) = job["metadata"]["name"].as_str() {
            manager.api.delete(JOBS, name)?;
        }
    }
    Ok(())
}

/// Deletes a node's StatefulSet and Service. Helm would leave behind those that a failed upgrade created.
pub(super) fn delete(manager: &Manager, id: u64) -> Result<(), Failure> {
    let name = manager.release.object(id);
    manager.api.delete(STATEFUL_SETS, &name)?;
    manager.api.delete(SERVICES, &name)
}

impl Workload {
    pub(super) fn is_ready(&self) -> bool {
        let mut conditions = items(&self.pod["status"]["conditions"]);
        !self.is_terminating() && conditions.any(|each| each["type"] == "Ready" && each["status"] == "True")
    }

    /// Returns whether the node's process runs, and may therefore hold the root key.
    pub(super) fn is_running(&self) -> bool {
        let mut containers = items(&self.pod["status"]["containerStatuses"]);
        containers.any(|each| each["name"] == "eunoed" && each["state"]["running"].is_object())
    }

    pub(super) fn is_terminating(&self) -> bool {
        !self.pod["metadata"]["deletionTimestamp"].is_null()
    }

    /// Returns whether the StatefulSet's status describes its current template.
    pub(super) fn is_observed(&self) -> bool {
        self.set["status"]["observedGeneration"] == self.set["metadata"]["generation"]
    }

    pub(super) fn is_outdated(&self) -> bool {
        let revision = &self.pod["metadata"]["labels"]["controller-revision-hash"];
        !self.pod.is_null() && *revision != self.set["status"]["updateRevision"]
    }

    /// Describes why the pod does not run or is not ready.
    pub(super) fn obstacle(&self) -> String {
        let status = &self.pod["status"];
        let containers = items(&status["initContainerStatuses"]).chain(items(&status["containerStatuses"]));
        let mut stopped =
            containers.filter(|each| each["ready"] != true && each["state"]["running"].is_null());
        let container = stopped.next().and_then(|each| {
            let last_words = each["lastState"]["terminated"]["message"].as_str();
            let last_line = last_words.and_then(|log| log.lines().last());
            last_line.or_else(|| each["state"]["waiting"]["reason"].as_str())
        });
        let unscheduled = items(&status["conditions"]).find(|each| each["reason"] == "Unschedulable");
        let cause = container.or_else(|| unscheduled?["message"].as_str());
        match (self.pod.is_null(), self.is_terminating(), cause) {
            (true, _, _) => "it has no pod".to_owned(),
            (false, true, _) => "its pod is stopping".to_owned(),
            (false, false, Some(cause)) => format!("its pod does not run: {cause}"),
            (false, false, None) => "its pod is not ready".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(pod: Value) -> Workload {
        let set = json!({"status": {"updateRevision": "new"}});
        Workload { set, pod }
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
