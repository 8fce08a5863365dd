//! Checks what each node's files reveal after an erasure to an attacker who also has the current root.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, input};
use eunoe_core::control::KeyState;
use eunoe_crypto::{KeyKind, SecretKey};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::forensics::{NodeCopy, roots};
use eunoe_tests::scan::Needles;
use eunoe_types::Kid;

use crate::erasure::{
    PURPOSE, TENANT, URGENT_REKEYS_ONLY, assert_intact, create_chat, erase, subject, wait_for,
};

/// The tenant that is erased as a whole.
const LEAVING: &str = "leaving";
/// A development cluster's key tree has 32 × 32 leaf pages. The first bits of a key id select the page.
const PAGE_BITS: u32 = 10;
/// Among this many people, it is practically certain that two conversations share a page.
const PEOPLE_MAX: usize = 400;
/// A subject's conversation ids share their first byte, so they fall on four pages. Two of any five share a
/// page.
const CONVERSATIONS_OF_ONE_SUBJECT: usize = 5;

/// The test's conversations, grouped by their expected outcome.
struct World {
    /// A person who is erased, their conversation, and another person's conversation whose key is on the same
    /// page.
    person: (String, String, String),
    /// The reference and id of a conversation that is erased individually, and another conversation of the
    /// same person on the same page.
    single: (String, String, String),
    /// All other conversations, which must stay readable.
    kept: Vec<String>,
}

/// The key id of a conversation.
pub(crate) fn kid(id: &str) -> Kid {
    Kid(hex::decode(id).unwrap().try_into().unwrap())
}

fn page(id: &str) -> u16 {
    u16::from_str_radix(&id[..4], 16).unwrap() >> (u16::BITS - PAGE_BITS)
}

/// Creates a conversation for a person under the given reference and returns its id.
async fn create_with_reference(client: &Client, name: &str, reference: &str) -> String {
    let person = input::participant(ParticipantKind::Visitor, format!("visitor/{name}"));
    let request = input::support(reference, person, PURPOSE);
    client.create_conversation(request).await.unwrap().conversation.id
}

async fn populate(cluster: &Cluster) -> World {
    let client = cluster.client(TENANT).await;
    let leaving = cluster.client(LEAVING).await;
    let mut by_page = BTreeMap::new();
    let mut person = None;
    for number in 0..PEOPLE_MAX {
        let name = format!("person-{number}");
        let id = create_with_reference(&client, &name, &name).await;
        if let Some(other) = by_page.insert(page(&id), id.clone()) {
            person = Some((name, id, other));
            break;
        }
    }
    let person = person.expect("two conversations of two people are on one page");
    let mut by_page = BTreeMap::new();
    let mut single = None;
    for number in 0..CONVERSATIONS_OF_ONE_SUBJECT {
        let reference = format!("of-one-{number}");
        let id = create_with_reference(&client, "one", &reference).await;
        if let Some(other) = by_page.insert(page(&id), id.clone()) {
            single = Some((reference, id, other));
        }
    }
    let single = single.expect("two of five are on one of four pages");
    let mut kept = vec![create_chat(&client, "anna").await];
    for name in ["anna", "bert", "carl"] {
        create_chat(&leaving, name).await;
        kept.push(create_chat(&cluster.client("other").await, name).await);
    }
    World { person, single, kept }
}

/// Erases the person, the conversation and the tenant, and waits until every node has destroyed the old
/// roots.
async fn erase_them(cluster: &Cluster, world: &World) {
    let client = cluster.client(TENANT).await;
    let person = subject(&world.person.0, true);
    let conversation = RequestErasureRequest {
        target: Some(Target::ConversationExternalRef(world.single.0.clone())),
        ..subject("", true)
    };
    let tenant = RequestErasureRequest {
        target: Some(Target::WholeTenant(true)),
        reason: ErasureReason::ContractEnded.into(),
        request_id: "leaving".into(),
        urgent: true,
        ..RequestErasureRequest::default()
    };
    let first = connect(cluster.context("dpo", LEAVING, None)).await;
    let second = cluster.client(LEAVING).await;
    first.erasures().request(tenant.clone()).await.unwrap();
    let erasures = [
        (&client, erase(&client, person).await),
        (&client, erase(&client, conversation).await),
        (&first, erase(&second, tenant).await),
    ];
    for (requester, erasure) in erasures {
        wait_for(requester, &erasure.id, ErasureState::Destroyed).await;
    }
}

/// Stops the nodes, copies their files and restarts them.
async fn copy_nodes(cluster: &mut Cluster) -> Vec<NodeCopy> {
    cluster.stop().await;
    let nodes = cluster.nodes();
    let copy = nodes.iter().map(|node| NodeCopy::from(&cluster.node_dir(*node)));
    let copy = copy.collect();
    cluster.start_again().await;
    copy
}

fn kids(copy: &NodeCopy, of: impl Fn(&KeyState) -> bool) -> BTreeSet<Kid> {
    let keys = copy.keys().iter().filter(|(_, key)| of(&key.state));
    keys.map(|(kid, _)| *kid).collect()
}

/// Asserts that before any erasure the files reveal every key, through its record and through its index row.
fn assert_all_keys_recovered(copy: &NodeCopy, roots: &[SecretKey]) {
    let recovered = copy.decrypt_with(roots);
    let all = kids(copy, |state| *state == KeyState::Active);
    assert_eq!(all.len(), copy.keys().len());
    assert!(recovered.meta > 0 && recovered.records() == all && recovered.indexed == all);
}

/// Asserts that after the erasures the files reveal every live key and no erased key.
fn assert_only_live_keys_recovered(copy: &NodeCopy, before: &NodeCopy, old: &[SecretKey], new: &[SecretKey]) {
    let live = kids(copy, |state| *state == KeyState::Active);
    let erased = kids(copy, |state| matches!(state, KeyState::Erased { .. }));
    assert_eq!(live.len() + erased.len(), copy.keys().len());
    assert!(copy.keys().keys().eq(before.keys().keys()));

    let recovered = copy.decrypt_with(new);
    assert!(
        recovered.records().is_disjoint(&erased),
        "a record of an erased key was decrypted"
    );
    assert!(
        recovered.indexed.is_disjoint(&erased),
        "an index row of an erased key was decrypted"
    );
    assert!(recovered.meta > 0 && recovered.records() == live && recovered.indexed == live);

    // All the ciphertext is still present. Only the root is gone.
    assert!(copy.sealed().includes(before.sealed()));
    let with_old_root = copy.decrypt_with(old);
    assert!(with_old_root.records().is_superset(&erased) && with_old_root.indexed.is_superset(&erased));
    let both: Vec<_> = old.iter().chain(new).map(SecretKey::duplicate).collect();
    assert!(copy.decrypt_with(&both).records().is_superset(&live));
}

fn assert_expected_keys_erased(copy: &NodeCopy, world: &World) {
    let keys = copy.keys();
    let is_erased = |id: &str| matches!(keys[&kid(id)].state, KeyState::Erased { .. });
    for (erased, neighbour) in [
        (&world.person.1, &world.person.2),
        (&world.single.1, &world.single.2),
    ] {
        assert!(is_erased(erased) && !is_erased(neighbour));
        assert_eq!(keys[&kid(erased)].page, keys[&kid(neighbour)].page);
    }
    assert!(world.kept.iter().all(|id| !is_erased(id)));
    // The tenant contributes its own key, a day key, and three people with one conversation each. Add one
    // person with a conversation, and one more conversation.
    let of_kind = |kind| {
        let erased = keys
            .values()
            .filter(|key| matches!(key.state, KeyState::Erased { .. }));
        erased.filter(|key| key.kind == kind).count()
    };
    let kinds = [KeyKind::Tenant, KeyKind::Bucket, KeyKind::Subject, KeyKind::Conv];
    assert_eq!(kinds.map(of_kind), [1, 1, 3 + 1, 3 + 1 + 1]);
}

/// Asserts that no file contains the old root in plaintext.
fn assert_forgotten(copy: &NodeCopy, old_root: &[u8]) {
    let (found, bytes) = Needles::new(&[old_root]).find_below(copy.dir());
    assert!(bytes > 0 && found.is_empty(), "the old root is in {found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_file_of_any_node_leads_from_the_current_root_to_an_erased_key() {
    let mut cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        ..Setup::default()
    })
    .await;
    let world = populate(&cluster).await;
    let before = copy_nodes(&mut cluster).await;
    let old = roots(&before);
    before
        .iter()
        .for_each(|copy| assert_all_keys_recovered(copy, &old));

    erase_them(&cluster, &world).await;
    let after = copy_nodes(&mut cluster).await;
    let new = roots(&after);
    assert_eq!(
        (old.len(), new.len()),
        (1, 1),
        "the vaults yield a root other than the current one"
    );
    for (after, before) in after.iter().zip(&before) {
        assert_only_live_keys_recovered(after, before, &old, &new);
        assert_expected_keys_erased(after, &world);
        assert_forgotten(after, old[0].expose());
    }

    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        let other = cluster.client_of(node, "other").await;
        assert_intact(&node_client, &world.kept[0]).await;
        for id in &world.kept[1..] {
            assert_intact(&other, id).await;
        }
    }
}
