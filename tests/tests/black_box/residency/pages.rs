//! A residency report grows beyond the size of one response.

use std::fs;

use eunoe_client::cluster_types::DocumentKind;
use eunoe_tests::cluster::{Cluster, Setup, connect};
use futures::{StreamExt as _, stream};
use sha2::{Digest as _, Sha256};

use super::distance;
use crate::common::tenant::Tenant;
use crate::transparency::receipts::offline;

const DOCUMENTS: usize = 70_000;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_report_of_70_000_entries_verifies_and_fails_without_a_page() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    let shop = Tenant::with_policy(&cluster, "shop").await;
    let operator = connect(cluster.context("operator", "any", None)).await;
    let record = async |number: usize| {
        let evidence = Sha256::digest(number.to_be_bytes()).into();
        let nodes = operator.cluster();
        nodes
            .record_document(1, DocumentKind::Provider, evidence)
            .await
            .unwrap();
    };
    stream::iter(0..DOCUMENTS).for_each_concurrent(128, record).await;

    let verify = distance::report(&cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    let verified = cluster.cli(&verify).await.remove(0);
    assert_eq!(
        verified["nodes"][0]["documents"].as_array().unwrap().len(),
        DOCUMENTS
    );
    shop.run("evidence -o pack.json").await;
    shop.run("verify evidence pack.json --policy policy").await;

    let file = verify[2];
    let whole = fs::read_to_string(file).unwrap();
    fs::write(file, format!("\u{feff}{}\r\n", whole.replace('\n', "\r\n"))).unwrap();
    assert_eq!(offline(&cluster, &verify).await.0, Some(0));
    for page in 0..5 {
        let mut lines = Vec::from_iter(whole.lines());
        lines.remove(page);
        fs::write(file, lines.join("\n")).unwrap();
        let (code, printed) = offline(&cluster, &verify).await;
        assert_eq!(code, Some(3), "{printed}");
    }
}
