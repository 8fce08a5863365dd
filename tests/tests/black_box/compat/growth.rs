//! A cluster that a release created with one data group grows.

use std::collections::BTreeSet;

use eunoe_client::InboxWatch;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest};
use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::forensics::envelopes;
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use eunoe_types::ConversationId;

use super::{Cli, Release};
use crate::erasure::{TENANT, assert_erased, assert_intact, create_chat, erase, subject, wait_for};
use crate::load::Load;
use crate::operations::upgrade::run_from_now_on;
use crate::replicas::{operate, set_replicas, until_settled};
use crate::restore::to_directory;
use crate::restore::world::{HandOverProcess, NewNode};
use crate::security::forensics::kid;

/// Reads a watch until it has reported all `changed` conversations. It must report no `quiet` one.
async fn assert_reports(mut watch: InboxWatch, changed: &[String], quiet: &[String]) {
    let mut missing = BTreeSet::from_iter(changed);
    let read = async {
        while !missing.is_empty() {
            for entry in watch.next().await.unwrap().unwrap().entries {
                let id = entry.conversation.unwrap().id;
                assert!(!quiet.contains(&id), "an old change is reported again");
                missing.remove(&id);
            }
        }
    };
    let all = tokio::time::timeout(4 * WAIT_TIMEOUT, read).await;
    assert!(all.is_ok(), "not reported: {missing:?}");
}

/// Starts the release with one group, writes conversations and a backup, and upgrades. Returns the conversations, and
/// the ciphertext of the first two.
async fn upgraded(release: Release, directory: &std::path::Path) -> (Cluster, Vec<String>, Needles) {
    let eunoed = directory.join("eunoed");
    run_from_now_on(&eunoed, &release.program("eunoed"));
    let mut cluster = Cluster::start_with(Setup {
        eunoed: eunoed.clone(),
        arguments: &[
            "--epoch-period",
            "86400",
            "--lease",
            "5",
            "--purge-deadline",
            "30",
        ],
        tables: to_directory(&directory.join("sets")),
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let mut chats = Vec::new();
    for number in 0..24 {
        chats.push(create_chat(&client, &format!("old-{number}")).await);
    }
    Cli::both(release, &cluster)[0]
        .run("cluster backup --role operator")
        .await;
    cluster.stop().await;
    let of_chat = |id: &String| envelopes(&cluster.data_dir(1), 1, ConversationId(kid(id).0));
    let ciphertext = Needles::new(&Vec::from_iter(chats[..2].iter().flat_map(of_chat)));
    assert!(!ciphertext.find_below(&cluster.data_dir(1)).0.is_empty());
    run_from_now_on(&eunoed, &programs::eunoed());
    cluster.start_again().await;
    (cluster, chats, ciphertext)
}

/// It splits during appends, a purge and a watch.
pub(super) async fn one_group_splits_into_nine_with_a_node_down(release: Release) {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, old, ciphertext) = upgraded(release, directory.path()).await;
    let (erased, kept) = old.split_at(2);
    let client = cluster.client_of(1, TENANT).await;
    set_replicas(&cluster, "3").await;
    let position = client
        .list_inbox(ListInboxRequest::default())
        .await
        .unwrap()
        .position;
    let mut watch = client.watch_inbox(InboxFilter::default(), position.clone());
    watch.next().await.unwrap().unwrap();
    let load = Load::start(&client).await;
    load.progress().limit_rate(40);
    cluster.kill(3).await;

    let mut new = Vec::new();
    let mut erasures = Vec::new();
    for groups in 2..=9 {
        if groups % 4 == 2 {
            erasures.push(
                erase(&client, subject(&format!("old-{}", erasures.len()), true))
                    .await
                    .id,
            );
        }
        let command = format!("split-groups {groups}");
        let name = format!("new-{groups}");
        let (split, chat) = tokio::join!(operate(&cluster, &command), create_chat(&client, &name));
        assert_eq!(split["groups"], groups);
        new.push(chat);
    }
    // One stream was open throughout, and the other resumes from a position of the single group.
    assert_reports(watch, &new, kept).await;
    assert_reports(client.watch_inbox(InboxFilter::default(), position), &new, kept).await;
    cluster.restart(&[3]).await;
    until_settled(&cluster, |groups| groups.len() == 9).await;
    load.end_and_check(&cluster).await;
    for id in &erasures {
        wait_for(&client, id, ErasureState::Destroyed).await;
        until_true("the erasure is purged", async || {
            client.erasures().get(id).await.unwrap().purge_time.is_some()
        })
        .await;
    }
    let returned = cluster.client_of(3, TENANT).await;
    for chat in kept.iter().chain(&new) {
        assert_intact(&returned, chat).await;
    }
    cluster.stop().await;
    for node in cluster.nodes() {
        assert!(
            ciphertext.find_below(&cluster.data_dir(node)).0.is_empty(),
            "node {node}"
        );
        let (is_sound, findings) = cluster.fsck(node).await;
        assert!(is_sound, "{findings}");
    }

    // The only data is the release's, of one group, and the newest key trees know of nine.
    let mut node = NewNode::configure(&cluster, 5, &[]);
    let mut holders = Vec::new();
    for holder in cluster.nodes() {
        holders.push(HandOverProcess::start(&cluster, holder, &node).await);
    }
    node.restore(&[]).await.unwrap();
    node.start();
    let restored = node.client(&cluster, "platform", TENANT).await;
    assert_erased(&restored, &erased[0]).await;
    for chat in kept {
        assert_intact(&restored, chat).await;
    }
}
