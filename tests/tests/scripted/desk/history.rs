//! The cost of importing a long history.

use serde_json::json;

use crate::cluster::run;
use crate::common::desk::days_ago;
use crate::common::tenant::Tenant;

#[test]
fn the_keys_of_imported_days_are_created_in_few_rounds() {
    run(async |cluster| {
        const DAYS: u64 = 300;
        let tenant = Tenant::new(cluster, "days");
        let turns = (1..=DAYS).rev();
        let turns = turns.map(|days| json!({"from": "visitor", "time": days_ago(days), "text": "hello"}));
        let chat = json!({"id": "long", "turns": Vec::from_iter(turns)});
        let file = tenant.write("chats.jsonl", &chat.to_string());
        let control_entries = async || cluster.status_of(1).await.groups[0].applied;
        let before = control_entries().await;
        assert_eq!(tenant.run(&format!("import {file}")).await["messages"], DAYS);
        let entries = control_entries().await - before;
        assert!(entries < DAYS / 3, "{entries} entries");
    });
}
