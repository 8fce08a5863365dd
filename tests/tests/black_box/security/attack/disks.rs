//! Checks what can be recovered from disk copies taken before and after an erasure.

use std::path::PathBuf;

use eunoe_client::erasure_types::ErasureState;

use super::{Copies, ROOT_THRESHOLD, assert_tally, attack, is_read};
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, create_chat, erase, start, subject, wait_for};

const ERASED: [&str; 2] = ["anna", "dora"];
const KEPT: [&str; 2] = ["bert", "carl"];

#[tokio::test(flavor = "multi_thread")]
async fn e2_to_e5_disk_copies_reveal_erased_data_only_with_enough_old_vaults() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    for name in ERASED.iter().chain(&KEPT) {
        create_chat(&client, name).await;
    }
    drop(client);
    let before = Copies::of(&mut cluster).await;
    let old_vaults: Vec<PathBuf> = before.vaults().collect();
    let everything = attack(&[&before], &old_vaults, &[]);
    assert_tally(&everything, "active", 4, true);
    let nothing = attack(&[&before], &[], &[]);
    assert_tally(&nothing, "active", 4, false);
    assert!(nothing.texts.is_empty());

    // E5: a key is deleted but its root remains. This is the state after a fence without a re-key.
    let client = cluster.client(TENANT).await;
    let mut erasures = Vec::new();
    for name in ERASED {
        erasures.push(erase(&client, subject(name, false)).await.id);
    }
    drop(client);
    let fenced = Copies::of(&mut cluster).await;
    let current: Vec<PathBuf> = fenced.vaults().collect();
    let report = attack(&[&before, &fenced], &current, &[]);
    assert_tally(&report, "fenced", 2, true);
    assert_tally(&report, "active", 2, true);
    assert!(ERASED.iter().all(|name| is_read(&report, name)));

    // E2: all earlier files except the vaults, and all later files.
    let client = cluster.client(TENANT).await;
    create_chat(&client, "fifi").await;
    erasures.push(erase(&client, subject("fifi", true)).await.id);
    for id in &erasures {
        wait_for(&client, id, ErasureState::Destroyed).await;
    }
    drop(client);
    let after = Copies::of(&mut cluster).await;
    let all = [&before, &fenced, &after];
    let current: Vec<PathBuf> = after.vaults().collect();
    let report = attack(&all, &current, &[]);
    assert_tally(&report, "erased", 3, false);
    assert_tally(&report, "active", 2, true);
    assert!(KEPT.iter().all(|name| is_read(&report, name)));
    assert!(!ERASED.iter().any(|name| is_read(&report, name)));

    // E3: one old vault fewer than is needed to reconstruct a root.
    let with = |old: usize| {
        current
            .iter()
            .chain(&old_vaults[..old])
            .cloned()
            .collect::<Vec<_>>()
    };
    let report = attack(&all, &with(ROOT_THRESHOLD - 1), &[]);
    assert_tally(&report, "erased", 3, false);
    assert_tally(&report, "active", 2, true);

    // E4: enough old vaults to reconstruct a root.
    let report = attack(&all, &with(ROOT_THRESHOLD), &[]);
    assert_eq!(report.roots.len(), 2);
    assert!(ERASED.iter().all(|name| is_read(&report, name)));
    assert_tally(&report, "active", 2, true);

    super::records::assert_erasure_and_withdrawal_hold(&mut cluster).await;
}
