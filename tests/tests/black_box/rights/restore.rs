//! A restore keeps the decisions that were backed up, and fails closed for those that it may have lost.

use std::path::Path;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use crate::common::tenant::{Tenant, until_upgraded};
use crate::erasure::SHORT_LEASE;
use crate::restore::archive::lose_segments;
use crate::restore::to_directory;
use crate::restore::world::{HandOverProcess, NewNode};

const WITHDRAW: &str = "consent withdraw anna --purpose marketing";

pub(crate) async fn start(directory: &Path, arguments: &'static [&'static str]) -> Cluster {
    let cluster = Cluster::start_with(Setup {
        arguments,
        tables: to_directory(&directory.join("sets")),
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    cluster
}

/// Makes a backup and returns the name of its data set.
pub(crate) async fn back_up(cluster: &Cluster) -> String {
    let backup = cluster
        .cli(&["cluster", "backup", "--role", "operator"])
        .await
        .remove(0);
    backup["sets"][0]["name"].as_str().unwrap().to_owned()
}

/// Restores a data set of a cluster that is down, and waits until the new node serves.
pub(crate) async fn restore(cluster: &Cluster, data: &str) -> NewNode {
    let mut node = NewNode::configure(cluster, 5, &[]);
    let mut holders = Vec::new();
    for holder in cluster.nodes() {
        holders.push(HandOverProcess::start(cluster, holder, &node).await);
    }
    node.restore(&["--data", data]).await.unwrap();
    for holder in holders {
        holder.done().await;
    }
    node.start();
    node.client(cluster, "operator", "").await;
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn backed_up_decisions_stand_after_restoring_older_data() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), &["--epoch-period", "5", "--lease", "5"]).await;
    let mut tenant = Tenant::with_policy(&cluster, "backed-up").await;
    tenant.marketing_chat("anna").await;
    tenant.chat("bert").await;
    tenant.chat("carl").await;
    tenant.run("subject restrict bert").await;
    let data = back_up(&cluster).await;

    tenant.run(&format!("{WITHDRAW} --wait destroyed")).await;
    // No erasure follows these, so they must cause a backup themselves.
    tenant.run("subject lift bert --informed").await;
    tenant.run("subject restrict carl").await;
    for subject in ["anna", "bert", "carl"] {
        let show = format!("subject show {subject}");
        until_true("the status is backed up", async || {
            tenant.run(&show).await["backed_up"] == true
        })
        .await;
    }
    cluster.stop().await;

    let node = restore(&cluster, &data).await;
    tenant.endpoint = Some(node.endpoint());
    tenant
        .assert_refused("read --ref bert", "RESTORE_UNCONFIRMED")
        .await;
    assert_eq!(tenant.run("policy confirm-restore").await["confirmed"], true);
    tenant
        .assert_refused("read --ref anna --purpose marketing", "PURPOSE_ENDED")
        .await;
    tenant.assert_texts("--ref anna", &["help", "-"]).await;
    tenant.assert_texts("--ref bert", &["help"]).await;
    tenant.assert_refused("read --ref carl", "RESTRICTED").await;
    tenant.consent("anna").await;
    tenant
        .assert_texts("--ref anna --purpose marketing", &["help", "-"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_is_served_after_a_lost_withdrawal_until_the_restore_is_confirmed() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), SHORT_LEASE).await;
    let mut repeated = Tenant::with_policy(&cluster, "repeated").await;
    let mut voided = Tenant::with_policy(&cluster, "voided").await;
    let mut plain = Tenant::new(&cluster, "plain");
    plain.chat("anna").await;
    for tenant in [&repeated, &voided] {
        tenant.marketing_chat("anna").await;
        tenant.marketing_chat("bert").await;
    }
    let data = back_up(&cluster).await;
    for tenant in [&repeated, &voided] {
        tenant.run(WITHDRAW).await;
    }
    cluster.kill_all().await;
    // The cluster is lost before the archive has the withdrawals.
    lose_segments(directory.path());

    let node = restore(&cluster, &data).await;
    for tenant in [&mut repeated, &mut voided, &mut plain] {
        tenant.endpoint = Some(node.endpoint());
    }
    plain.assert_texts("--ref anna", &["help"]).await;
    for line in [
        "read --ref anna",
        "read --ref anna --purpose marketing",
        "append --ref bert --from visitor --text more",
        "subject get anna",
        "subject export anna -o unconfirmed",
    ] {
        repeated.assert_refused(line, "RESTORE_UNCONFIRMED").await;
    }
    repeated.run(&format!("{WITHDRAW} --role dpo")).await;
    let confirmed = repeated.run("policy confirm-restore").await;
    assert_eq!(confirmed["confirmed"], true);
    assert_eq!(confirmed["voided_consents"], 0);
    repeated
        .assert_texts("--ref bert --purpose marketing", &["help", "offer"])
        .await;

    voided
        .assert_refused("read --ref anna", "RESTORE_UNCONFIRMED")
        .await;
    let void = "policy confirm-restore --void-consents";
    assert_eq!(voided.run(void).await["voided_consents"], 2);
    for (tenant, subject) in [(&repeated, "anna"), (&voided, "anna"), (&voided, "bert")] {
        tenant
            .assert_refused(
                &format!("read --ref {subject} --purpose marketing"),
                "PURPOSE_ENDED",
            )
            .await;
        tenant
            .assert_texts(&format!("--ref {subject}"), &["help", "-"])
            .await;
    }
    // Without a restore to confirm, the option voids nothing.
    assert_eq!(repeated.run(void).await["confirmed"], false);
    repeated
        .assert_texts("--ref bert --purpose marketing", &["help", "offer"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_is_removed_until_the_restore_is_confirmed() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(
        directory.path(),
        &["--epoch-period", "86400", "--lease", "5", "--purge-deadline", "2"],
    )
    .await;
    let mut tenant = Tenant::with_policy(&cluster, "lost-hold").await;
    let mut plain = Tenant::new(&cluster, "plain");
    plain.chat("anna").await;
    for name in ["anna", "bert", "carl"] {
        tenant.chat(name).await;
    }
    let data = back_up(&cluster).await;
    let hold = "hold place --subject anna --ground legal-claims --review 2099-01-31";
    tenant.run(hold).await;
    cluster.kill_all().await;

    let node = restore(&cluster, &data).await;
    tenant.endpoint = Some(node.endpoint());
    plain.endpoint = Some(node.endpoint());
    assert!(tenant.lines("hold list").await.is_empty());
    for line in [
        "conversation erase --ref anna",
        "subject erase bert",
        "redact --ref anna --seq 1 --reason other",
        "tenant erase --request-id all",
    ] {
        tenant.assert_refused(line, "RESTORE_UNCONFIRMED").await;
    }
    assert_eq!(
        tenant.run("subject complete carl --purpose support").await["pending"],
        true
    );
    // Another tenant's erasure does not wait, and gives the background jobs time to run.
    let erasure = plain.run("subject erase anna --urgent").await;
    let show = format!("erasure show {}", erasure["request"].as_str().unwrap());
    until_true("the erasure is purged", async || {
        plain.run(&show).await["purged_at_ms"].is_u64()
    })
    .await;
    let listed = tenant.lines("erasure list").await;
    assert_eq!(
        Vec::from_iter(listed.iter().map(|it| &it["deferred"])),
        [true, true]
    );
    let deferred = tenant.lines("hold deferred").await;
    assert_eq!(
        Vec::from_iter(deferred.iter().map(|it| &it["awaits_confirmation"])),
        [true, true]
    );

    tenant.run(hold).await;
    tenant.run("policy confirm-restore").await;
    until_true("only the held erasure is left", async || {
        tenant.lines("hold deferred").await.len() == 1
    })
    .await;
    tenant.assert_refused("subject show bert", "NOT_FOUND").await;
    tenant.assert_texts("--ref anna", &["help"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn restoring_older_data_undoes_no_removal_redaction_or_rectification() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), &["--epoch-period", "5", "--lease", "5"]).await;
    let mut tenant = Tenant::with_policy(&cluster, "journal").await;
    tenant
        .run("conversation create --ref t1 --visitor anna --agent ida --agent tom --agent uwe")
        .await;
    for text in ["card", "wrong", "old", "kept"] {
        tenant.append("t1", "support", text).await;
    }
    tenant.run("subject rectify --ref t1 --seq 3 --text right").await;
    tenant.run("conversation assign --ref t1 --agent tom").await;
    let data = back_up(&cluster).await;
    for line in [
        "redact --ref t1 --seq 1 --reason sensitive",
        "subject rectify --ref t1 --seq 2 --text right",
        "conversation remove --ref t1 ida",
        "conversation remove --ref t1 uwe",
        "conversation assign --ref t1 --agent uwe --remove-previous",
        "append --ref t1 --from visitor --text lost",
        "redact --ref t1 --seq 5 --reason other",
        // The last binding write shows when all of them are backed up.
        "subject complete anna --purpose fraud",
    ] {
        tenant.run(line).await;
    }
    until_true("the journal is backed up", async || {
        tenant.run("subject show anna").await["backed_up"] == true
    })
    .await;
    let mut reads = Vec::new();
    for agent in ["ida", "tom", "uwe"] {
        reads.push(format!("read --ref t1 {}", tenant.token("agent", agent).await));
    }
    cluster.stop().await;

    let node = restore(&cluster, &data).await;
    tenant.endpoint = Some(node.endpoint());
    let confirmed = tenant.run("policy confirm-restore").await;
    let counts = [
        "repeated_removals",
        "repeated_redactions",
        "lost_rectification_count",
    ];
    assert_eq!(counts.map(|key| &confirmed[key]), [2, 1, 1]);
    assert_eq!(confirmed["lost_rectifications"][0]["seq"], 2);
    tenant
        .assert_texts("--ref t1", &["REDACTED", "REDACTED", "right", "kept"])
        .await;
    for removed in &reads[..2] {
        tenant.assert_refused(removed, "NOT_FOUND").await;
    }
    assert_eq!(tenant.lines(&reads[2]).await.len(), 4);
}
