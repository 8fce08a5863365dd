//! A change that is checked before a decision of the DPO, and submitted after it.

use eunoe_tests::cluster::instrumented::{self, FailpointAction};
use eunoe_tests::wait::until_true;
use rustix::process::Signal;
use serde_json::Value;

use super::FailpointCluster;
use crate::common::scenario::in_seconds;
use crate::common::tenant::{Tenant, until_upgraded};

impl FailpointCluster {
    /// Runs `change` on a node that stops at `step` until `decision` has succeeded on another node. Returns the
    /// error of the change, or its result.
    async fn overtake(&self, tenant: &Tenant<'_>, step: &str, change: &str, decision: &str) -> Value {
        let (leader, others) = self.roles().await;
        let slow = others[0];
        let process = self.cluster.process(others[0]);
        let armed = self.arm(slow, step, FailpointAction::Stop);
        let decide = async {
            until_true("the change is checked", async || {
                armed.is_reached() && process.is_stopped()
            })
            .await;
            tenant.run(&format!("{decision} --node {leader}")).await;
            process.signal(Signal::CONT);
        };
        let change = format!("{change} --node {slow}");
        let (output, ()) = tokio::join!(tenant.output(&change), decide);
        let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        serde_json::from_str(printed.lines().last().unwrap()).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_hold_refuses_the_changes_that_were_checked_before_it() {
    let stage = FailpointCluster::start(false).await;
    until_upgraded(&stage.cluster).await;
    let tenant = Tenant::with_policy(&stage.cluster, "held").await;
    for (name, change) in [("anna", "redact --reason other"), ("bert", "edit --text changed")] {
        let which = tenant.chat(name).await;
        let change = format!("{change} --ref {name} --seq 1 --purpose support");
        let hold = format!(
            "hold place --subject {name} --ground legal-claims --review {}",
            in_seconds(86_400)
        );
        let error = stage.overtake(&tenant, "holds-checked", &change, &hold).await;
        assert_eq!(error["error"]["reason"], "LEGAL_HOLD", "{error}");
        tenant
            .assert_texts(&format!("{which} --purpose support"), &["help"])
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_message_that_is_stored_after_the_cleanup_of_its_purpose_is_removed() {
    let stage = FailpointCluster::start(false).await;
    until_upgraded(&stage.cluster).await;
    let tenant = Tenant::with_policy(&stage.cluster, "ended").await;
    let read = format!("read {} --purpose marketing", tenant.marketing_chat("anna").await);
    let append = "append --ref anna --from visitor --purpose support --text late";
    let ack = stage
        .overtake(
            &tenant,
            "append-sealed",
            append,
            "subject complete anna --purpose support",
        )
        .await;
    assert_eq!(ack["seq"], 3, "{ack}");
    let states = async || Vec::from_iter(tenant.lines(&read).await.iter().map(|it| it["state"].clone()));
    assert_eq!(states().await[0], "REDACTED");
    instrumented::set_clocks_ahead(stage.failpoints.path(), 1);
    until_true("the late message is removed", async || {
        states().await[2] == "REDACTED"
    })
    .await;
    assert_eq!(tenant.lines(&read).await[1]["text"], "offer");
}
