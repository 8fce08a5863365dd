//! Nodes join and leave while erasures are in progress.

use eunoe_crypto::OsEntropy;
use eunoe_vault::{ErasableVault as _, FileVault, FileVaultOptions};

use super::{
    TENANT, URGENT_REKEYS_ONLY, assert_erased, assert_intact, create_chat, erase, start, subject,
    until_full_grade,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn joining_during_re_keys_and_graceful_removal_block_no_destruction() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let kept = create_chat(&client, "kept").await;
    let mut erasures = Vec::new();
    let erasing = async {
        loop {
            let name = format!("visitor-{}", erasures.len());
            create_chat(&client, &name).await;
            erasures.push(erase(&client, subject(&name, true)).await.id);
        }
    };
    let new = tokio::select! {
        biased;
        new = cluster.add_node() => new,
        () = erasing => panic!("the erasure loop ended unexpectedly"),
    };
    for id in &erasures {
        until_full_grade(&client, id).await;
    }
    assert_intact(&cluster.client_of(new, TENANT).await, &kept).await;

    let removal = ["cluster", "remove", &new.to_string(), "--role", "operator"];
    let removed = cluster.cli(&removal).await;
    assert_eq!(removed[0]["state"], "REMOVED", "{removed:?}");
    cluster.terminate(new).await;
    let options = FileVaultOptions {
        allow_unsafe_medium: true,
    };
    let vault_path = cluster.node_dir(new).join("vault");
    let vault = FileVault::open(&vault_path, options, Box::new(OsEntropy)).unwrap();
    assert_eq!(
        vault.list().unwrap(),
        [],
        "a removed node still has a share in its vault"
    );
    let conversation = create_chat(&client, "anna").await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    assert_erased(&client, &conversation).await;
    assert_intact(&client, &kept).await;
    // Repeat the removal, as after a lost response.
    let removed = cluster.cli(&removal).await;
    assert_eq!(removed[0]["state"], "REMOVED", "{removed:?}");
}
