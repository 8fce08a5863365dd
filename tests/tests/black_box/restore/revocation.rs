//! A revocation made after the last backup still holds after a restore.

use eunoe_tests::wait::until_true;

use super::{World, restore_from_two_vaults};
use crate::erasure::{TENANT, assert_intact, create_chat};
use crate::residency::report::with;
use crate::security::bad_calls::caller::Identity;
use crate::security::revocation::{call, listener};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn revocations_survive_a_restore_of_an_earlier_backup() {
    let world = World::start(&[]).await;
    world.cluster.until_newest_version(1).await;
    let anna = create_chat(&world.client().await, "anna").await;
    let backup = world.operate(&["backup"]).await;
    let tls = world.cluster.dir().join("tls");
    let stolen = tls.join("auditor.pem");
    world
        .operate(&["revoke", "--certificate", stolen.to_str().unwrap()])
        .await;
    world.operate(&["revoke", "--token-subject", "agent/tom"]).await;
    until_true("the revocations are exported", async || {
        world.operate(&["revocations"]).await["awaits_export"] == false
    })
    .await;
    let before = world.operate(&["revocations"]).await;
    assert_eq!(before["revocations"].as_array().unwrap().len(), 2);
    world.cluster.stop().await;

    let mut new = restore_from_two_vaults(&world, backup["sets"][0]["name"].as_str().unwrap()).await;
    new.start();
    assert_intact(&new.client(&world.cluster, "platform", TENANT).await, &anna).await;
    let endpoint = new.endpoint();
    let after = world.operate(&["revocations", "--endpoint", &endpoint]).await;
    assert_eq!(after["revocations"], before["revocations"]);
    let address = listener(&world.cluster, &endpoint);
    call(&with(Identity::of_cluster(&tls, "dpo")), &address)
        .await
        .unwrap();
    assert!(
        call(&with(Identity::of_cluster(&tls, "auditor")), &address)
            .await
            .is_err()
    );
    // The subject has the same keyed hash in the new incarnation.
    let again = world
        .operate(&["revoke", "--token-subject", "agent/tom", "--endpoint", &endpoint])
        .await;
    assert_eq!(again["subject_id"], before["revocations"][1]["subject_id"]);
}
