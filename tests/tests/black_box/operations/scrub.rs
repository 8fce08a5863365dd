//! The scrub continues where the previous process left it.

use std::fs;

use eunoe_client::input;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;

use crate::erasure::{PURPOSE, TENANT, create_chat, visitor};

/// A pass over their rows takes several minutes.
const MESSAGES: usize = 20_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_node_resumes_its_scrub() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    let messages = (0..MESSAGES).map(|_| input::text_message(&id, visitor("anna"), PURPOSE, "hello"));
    for ack in client.append_many(Vec::from_iter(messages)).await {
        ack.unwrap();
    }
    let file = cluster.data_dir(1).join("scrub");
    until_true("both positions are saved", async || {
        fs::read(&file).is_ok_and(|it| it.len() == 24)
    })
    .await;
    cluster.kill(1).await;
    // The data group's pass is past the messages and their ids.
    fs::write(&file, [0, 0, 0, 1, 0x16, 0, 0, 0, 0, 0, 0, 0]).unwrap();
    cluster.restart(&[1]).await;
    until_true("the pass ends", async || {
        let name = "eunoe_scrub_passes_total";
        let families = exposition::parse(&cluster.metrics(1).await).unwrap();
        families
            .get(name)
            .is_some_and(|family| family.sum(name, &[("group", "1")]) > 0.0)
    })
    .await;
}
