//! The programs treat signals, standard streams and file names as Unix tools do.

use std::time::Duration;

use eunoe_tests::cluster::{Cluster, Setup};
use rustix::process::Signal;

async fn cluster_with_a_chat() -> Cluster {
    let setup = Setup {
        nodes: 1,
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    cluster
        .cli(&[
            "conversation",
            "create",
            "--tenant",
            "acme",
            "--ref",
            "t",
            "--visitor",
            "v/1",
        ])
        .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_serving_after_a_hangup() {
    let cluster = cluster_with_a_chat().await;
    cluster.process(1).signal(Signal::HUP);
    while !cluster.log(1).contains("SIGHUP has no effect") {
        assert!(cluster.process(1).is_alive());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let appended = cluster
        .cli(&[
            "append", "--tenant", "acme", "--ref", "t", "--from", "visitor", "--text", "Hi",
        ])
        .await;
    assert_eq!(appended[0]["seq"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dash_sends_only_the_content_to_standard_output() {
    let cluster = cluster_with_a_chat().await;
    let file = cluster.dir().join("bill");
    std::fs::write(&file, "12 euros").unwrap();
    let put = [
        "attach",
        "put",
        "--tenant",
        "acme",
        "--ref",
        "t",
        "--from",
        "visitor",
        file.to_str().unwrap(),
    ];
    let put = cluster.cli(&put).await.remove(0);
    let id = put["attachment_id"].as_str().unwrap();
    let policy = cluster.eunoe(&["audit", "policy"]).output().await.unwrap().stdout;
    for name in ["-", "/dev/stdout"] {
        let get = ["attach", "get", "--tenant", "acme", "--ref", "t", id, "-o", name];
        for (arguments, expected) in [
            (&get[..], &b"12 euros"[..]),
            (&["audit", "policy", "-o", name], &policy),
        ] {
            let output = cluster
                .eunoe(arguments)
                .current_dir(cluster.dir())
                .output()
                .await
                .unwrap();
            assert_eq!(output.stdout, expected, "{arguments:?}");
        }
    }
    assert!(!cluster.dir().join("-").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_explains_the_vault_class_of_development_receipts() {
    let cluster = cluster_with_a_chat().await;
    let printed = cluster.eunoe(&["doctor"]).output().await.unwrap().stdout;
    assert!(String::from_utf8_lossy(&printed).contains("so its receipts state the class test"));
}
