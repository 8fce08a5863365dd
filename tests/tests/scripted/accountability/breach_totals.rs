//! A breach's highest figures outlast the entries that they were computed from.

use crate::cluster::{Setup, run_with};
use crate::common::tenant::Tenant;

#[test]
fn a_breach_keeps_its_figures_after_an_erasure() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "breach").await;
        for person in ["anna", "bert"] {
            shop.chat(person).await;
        }
        let opened = shop
            .run("breach open --credential platform --since 2020-01-01 --description lost")
            .await;
        let id = opened["breach"].as_str().unwrap();
        let report = async || shop.run(&format!("breach report {id}")).await.to_string();
        let higher = "had higher figures, which still apply: people 2, records 2.";
        assert!(!report().await.contains(higher));
        shop.run("subject erase anna").await;
        assert!(report().await.contains(higher));
        shop.run(&format!("breach update {id} --since 2021-01-01")).await;
        assert!(!report().await.contains(higher));
    });
}
