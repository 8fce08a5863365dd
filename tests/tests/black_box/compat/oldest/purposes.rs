//! The verifier of the oldest release accepts the evidence of a withdrawal.

use std::fs;

use crate::common::tenant::{POLICY, until_upgraded};
use crate::compat::{Cli, OLDEST};
use crate::erasure::{URGENT_REKEYS_ONLY, start};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_verifier_accepts_the_receipt_of_a_purpose_key_and_the_log() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    let [old, new] = Cli::both(OLDEST, &cluster);
    fs::write(cluster.dir().join("processing.toml"), POLICY).unwrap();
    for line in [
        "policy apply processing.toml",
        "notice shown anna --notice chat",
        "consent give anna --purpose marketing --notice chat --method checkbox",
        "conversation create --ref anna --visitor anna --purpose support --purpose marketing",
        "append --ref anna --from visitor --purpose marketing --text offer",
    ] {
        new.run(line).await;
    }
    let withdrawn = new
        .run("consent withdraw anna --purpose marketing --urgent --wait destroyed")
        .await;
    let erasure = withdrawn[0]["erasures"][0].as_str().unwrap();
    old.run(&format!("erasure receipt {erasure} -o purpose.receipt"))
        .await;
    old.run("audit policy -o purpose.policy").await;
    old.run("audit fetch purpose.log").await;
    for line in ["verify receipt purpose.receipt", "verify log purpose.log"] {
        let line = format!("{line} --policy purpose.policy");
        assert_eq!(old.run(&line).await.len(), 1, "{line}");
        assert_eq!(new.run(&line).await.len(), 1, "{line}");
    }
    old.run("audit monitor purpose.log --remember purpose.state --policy purpose.policy")
        .await;
}
