//! Checks which audit events can be linked to a customer and an agent, before and after their erasure.

use std::collections::BTreeMap;

use eunoe_attack::Report;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{Copies, attack_on_people};
use crate::common::tenant::Tenant;

const CUSTOMER: &str = "customer/gina";
const AGENT: &str = "agent/ida";
const STAFF: &str = "staff/dora";

fn attack(copies: &[&Copies], with_vaults_of: &Copies) -> Report {
    let vaults = Vec::from_iter(with_vaults_of.vaults());
    attack_on_people(copies, &vaults, &[], &[CUSTOMER, AGENT, STAFF])
}

/// The customer is exported twice. The agent makes a refused call, and their tokens are then revoked.
async fn leave_events(cluster: &Cluster) {
    let shop = Tenant::with_policy(cluster, "shop").await;
    shop.run(&format!(
        "conversation create --ref t --visitor {CUSTOMER} --agent {AGENT}"
    ))
    .await;
    for (role, name) in [("platform", STAFF), ("subject", CUSTOMER)] {
        let file = name.replace('/', "-");
        let token = cluster
            .dev(&["token", "--tenant", "shop", "--role", role, "--subject", name])
            .await;
        let token = shop.write(&file, token["token"].as_str().unwrap());
        shop.run(&format!(
            "subject export {CUSTOMER} -o {file} --token-file {token}"
        ))
        .await;
    }
    let token = cluster
        .dev(&["token", "--tenant", "shop", "--role", "agent", "--subject", AGENT])
        .await;
    let token = shop.write("agent", token["token"].as_str().unwrap());
    shop.assert_refused(&format!("subject erase {CUSTOMER} --token-file {token}"), "ROLE")
        .await;
    cluster
        .cli(&["cluster", "revoke", "--token-subject", AGENT])
        .await;
    for (option, name, action, count) in [
        ("--subject", CUSTOMER, "ExportSubject", 2),
        ("--subject", AGENT, "RevokeTokens", 1),
        ("--user", AGENT, "RequestErasure", 1),
    ] {
        until_true(&format!("{name} finds the event {action}"), async || {
            cluster
                .cli(&["audit", "events", option, name, "--action", action])
                .await
                .len()
                == count
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_can_be_linked_to_a_destroyed_person() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    leave_events(&cluster).await;
    let before = Copies::of(&mut cluster).await;
    let shop = Tenant::new(&cluster, "shop");
    for person in [CUSTOMER, AGENT] {
        shop.run(&format!("subject erase {person} --urgent --wait destroyed"))
            .await;
        for option in ["--subject", "--user"] {
            assert!(cluster.cli(&["audit", "events", option, person]).await.is_empty());
        }
    }
    cluster.stop().await;
    let after = Copies::of_stopped(&cluster, cluster.nodes());

    // The four events from above, and those of the two erasures.
    let with_old_root = attack(&[&before, &after], &before);
    assert_eq!(
        with_old_root.events.get("erased"),
        Some(&6),
        "{:?}",
        with_old_root.events
    );
    let report = attack(&[&before, &after], &after);
    assert_eq!(Vec::from_iter(report.events.keys()), [&"unlinked"]);
    let by_name = [(CUSTOMER, 0), (AGENT, 0), (STAFF, 1)].map(|(name, count)| (name.to_owned(), count));
    assert_eq!(report.events_by_name, BTreeMap::from(by_name));
}
