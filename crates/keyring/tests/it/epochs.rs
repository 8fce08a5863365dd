//! Re-keys with real ciphertext: surviving keys are found as before, and erased keys are gone.

use std::assert_matches;

use crate::support::epoch::{copy, epoch, keep_next, prepared};
use crate::support::people::{
    Message, bucket, new_bucket, new_conversation, new_subject, new_tenant, tenant,
};
use crate::support::{Cluster, Seeded, keyring, tenant_id};
use eunoe_core::control::{self, Command, Reply};
use eunoe_keyring::{Keyring, Unsealed};
use eunoe_types::{ConversationId, Kid};

/// One key of every kind.
struct AllKinds {
    tenant: Kid,
    subject: Kid,
    bucket: Kid,
    support: Kid,
    peer: Kid,
    messages: [Message; 2],
}

impl AllKinds {
    fn created(cluster: &mut Cluster, keys: &Unsealed, entropy: &mut Seeded) -> Self {
        let tenant = new_tenant(cluster, keys, &tenant_id(), entropy);
        let subject = new_subject(cluster, keys, &tenant_id(), "visitor/1", entropy);
        let bucket = new_bucket(cluster, keys, &tenant_id(), 20_000, entropy);
        let support = new_conversation(
            cluster,
            keys,
            &tenant_id(),
            Some(subject),
            Some("ticket-1"),
            entropy,
        );
        let peer = new_conversation(cluster, keys, &tenant_id(), None, Some("group-chat"), entropy);
        Self {
            tenant,
            subject,
            bucket,
            support,
            peer,
            messages: [
                Message::encrypted_for(cluster, keys, &[tenant, subject, bucket, support]),
                Message::encrypted_for(cluster, keys, &[tenant, peer]),
            ],
        }
    }

    /// Asserts that all keys are found by reference and by kid, and are unchanged: earlier messages still
    /// decrypt.
    fn assert_found(&self, cluster: &Cluster, keyring: &Keyring) {
        let keys = keyring.unsealed().expect("unsealed");
        let of = tenant(cluster, &keys, &tenant_id());
        let rows = &cluster.rows;
        assert_eq!(of.key().kid(), self.tenant);
        assert_eq!(
            keys.subject(rows, &of, "visitor/1").expect("reads"),
            Some(self.subject)
        );
        assert_eq!(
            keys.bucket(rows, &of, bucket(20_000)).expect("reads"),
            Some(self.bucket)
        );
        for (name, kid) in [("ticket-1", self.support), ("group-chat", self.peer)] {
            let found = keys.conversation_id(rows, &of, name.as_bytes()).expect("reads");
            assert_eq!(found, Some(ConversationId(kid.0)));
            assert!(
                keys.conversation(rows, &ConversationId(kid.0))
                    .expect("reads")
                    .is_some()
            );
        }
        for message in &self.messages {
            assert!(message.decrypts(cluster, &keys), "a record key changed");
        }
    }
}

/// Creates a second subject with two conversations, and fences all three keys.
fn erased_person(
    cluster: &mut Cluster,
    keyring: &Keyring,
    of: Kid,
    name: &str,
    entropy: &mut Seeded,
) -> Vec<Kid> {
    let keys = keyring.unsealed().expect("unsealed");
    let person = new_subject(cluster, &keys, &tenant_id(), name, entropy);
    let chat = new_conversation(cluster, &keys, &tenant_id(), Some(person), Some(name), entropy);
    let unnamed = new_conversation(cluster, &keys, &tenant_id(), Some(person), None, entropy);
    cluster.erase(of, person);
    keyring.reconcile(&cluster.rows).expect("reads");
    vec![person, chat, unnamed]
}

fn assert_erased(cluster: &Cluster, keyring: &Keyring, name: &str, kids: &[Kid]) {
    let keys = keyring.unsealed().expect("unsealed");
    let of = tenant(cluster, &keys, &tenant_id());
    assert_eq!(keys.subject(&cluster.rows, &of, name).expect("reads"), None);
    assert_eq!(
        keys.conversation_id(&cluster.rows, &of, name.as_bytes())
            .expect("reads"),
        None
    );
    for kid in kids {
        assert!(keys.key(&cluster.rows, *kid).expect("reads").is_none());
        let state = control::key_state(&cluster.rows, kid)
            .expect("decodes")
            .expect("the key's state is retained");
        assert_matches!(state.state, control::KeyState::Erased { .. });
    }
}

struct World {
    cluster: Cluster,
    keyring: Keyring,
    entropy: Seeded,
    survivors: AllKinds,
}

fn world(seed: u64) -> World {
    let (mut cluster, root) = Cluster::bootstrap(seed);
    let keyring = keyring(&cluster, &root);
    let mut entropy = Seeded(seed + 100);
    let keys = keyring.unsealed().expect("unsealed");
    let survivors = AllKinds::created(&mut cluster, &keys, &mut entropy);
    World {
        cluster,
        keyring,
        entropy,
        survivors,
    }
}

#[test]
fn rekey_keeps_survivors_of_every_kind_and_drops_erased_keys() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        survivors,
    } = world(1);
    let erased = erased_person(
        &mut cluster,
        &keyring,
        survivors.tenant,
        "visitor/2",
        &mut entropy,
    );
    survivors.assert_found(&cluster, &keyring);
    let fenced = cluster.fenced();
    assert_eq!(fenced.len(), erased.len());
    let root = epoch(&mut cluster, &keyring, fenced, &mut entropy);
    survivors.assert_found(&cluster, &keyring);
    assert_erased(&cluster, &keyring, "visitor/2", &erased);
    cluster.sweep();
    survivors.assert_found(&cluster, &keyring);

    let restarted = crate::support::keyring(&cluster, &copy(&root));
    survivors.assert_found(&cluster, &restarted);
    assert_erased(&cluster, &restarted, "visitor/2", &erased);
}

#[test]
fn successive_rekeys_work_across_page_generations() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        survivors,
    } = world(2);
    let mut all_erased = Vec::new();
    for round in 0..4 {
        let name = format!("visitor/x{round}");
        let erased = erased_person(&mut cluster, &keyring, survivors.tenant, &name, &mut entropy);
        // An aborted attempt also uses up an attempt number and a generation.
        if round % 2 == 1 {
            let fenced = cluster.fenced();
            let (_, aborted) = prepared(&mut cluster, &keyring, fenced, &mut entropy);
            assert_eq!(cluster.propose(&aborted.chunks[0]), Reply::Done);
        }
        let fenced = cluster.fenced();
        epoch(&mut cluster, &keyring, fenced, &mut entropy);
        all_erased.push((name, erased));
        survivors.assert_found(&cluster, &keyring);
        if round > 1 {
            cluster.sweep();
        }
    }
    for (name, erased) in &all_erased {
        assert_erased(&cluster, &keyring, name, erased);
    }
    survivors.assert_found(&cluster, &keyring);
    assert_eq!(keyring.unsealed().expect("unsealed").epoch(), 4);
}

#[test]
fn root_rotates_even_with_nothing_to_erase() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        survivors,
    } = world(3);
    let before = keyring.unsealed().expect("unsealed");
    let root = epoch(&mut cluster, &keyring, Vec::new(), &mut entropy);
    survivors.assert_found(&cluster, &keyring);
    survivors.assert_found(&cluster, &crate::support::keyring(&cluster, &root));
    assert!(
        before
            .key(&cluster.rows, survivors.peer)
            .is_ok_and(|key| key.is_some()),
        "a cached key stays available"
    );
    assert!(
        before.key(&cluster.rows, Kid([1; 16])).is_err(),
        "a stale root cannot look up uncached keys"
    );
    assert!(
        !control::sweep_is_due(&cluster.rows).expect("reads"),
        "no page was replaced"
    );
}

#[test]
fn key_fenced_during_a_rekey_waits_for_the_next() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        survivors,
    } = world(4);
    let first = erased_person(
        &mut cluster,
        &keyring,
        survivors.tenant,
        "visitor/2",
        &mut entropy,
    );
    let fenced = cluster.fenced();
    let (attempt, next_epoch) = prepared(&mut cluster, &keyring, fenced, &mut entropy);
    cluster.erase(survivors.tenant, survivors.support);
    for chunk in &next_epoch.chunks {
        assert_eq!(cluster.propose(chunk), Reply::Done);
    }
    keep_next(&cluster, &keyring, next_epoch.dealt.root());
    cluster.switch(
        attempt,
        next_epoch.digest,
        crate::support::epoch::commitments(&next_epoch.dealt),
    );
    keyring.reconcile(&cluster.rows).expect("reads");
    assert_erased(&cluster, &keyring, "visitor/2", &first);
    let keys = keyring.unsealed().expect("unsealed");
    assert!(keys.is_fenced(&survivors.support), "a new root lost a fence");
    assert!(
        keys.key(&cluster.rows, survivors.support)
            .expect("reads")
            .is_none()
    );
    assert_eq!(cluster.fenced(), [survivors.support]);
    epoch(&mut cluster, &keyring, vec![survivors.support], &mut entropy);
    let keys = keyring.unsealed().expect("unsealed");
    assert!(!keys.is_fenced(&survivors.support));
    assert!(
        keys.key(&cluster.rows, survivors.support)
            .expect("reads")
            .is_none()
    );
    assert!(
        keys.key(&cluster.rows, survivors.subject)
            .expect("reads")
            .is_some()
    );
}

#[test]
fn an_erasure_with_more_bytes_than_an_epoch_allows_ends_in_later_epochs() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        survivors,
    } = world(9);
    let erased = erased_person(
        &mut cluster,
        &keyring,
        survivors.tenant,
        "visitor/2",
        &mut entropy,
    );
    let plan = |cluster: &Cluster, keys: &[Kid], bytes_max| {
        let unsealed = keyring.unsealed().expect("unsealed");
        let planned = unsealed.plan_epoch_within(&cluster.rows, keys.to_vec(), bytes_max);
        planned.expect("plans")
    };
    let first_two = plan(&cluster, &erased[..2], usize::MAX);
    let bytes = first_two
        .pages
        .iter()
        .map(|&(tree, index)| page_bytes(&cluster, tree, index))
        .sum();
    let bounded = plan(&cluster, &erased[..2], bytes);
    assert_eq!((bounded.keys, bounded.pages), (first_two.keys, first_two.pages));
    assert_eq!(plan(&cluster, &erased, bytes - 1).keys, erased[..1]);

    for done in 0..erased.len() {
        let keys = plan(&cluster, &erased[done..], 0).keys;
        assert_eq!(keys, erased[done..=done]);
        epoch(&mut cluster, &keyring, keys, &mut entropy);
        survivors.assert_found(&cluster, &keyring);
    }
    assert_erased(&cluster, &keyring, "visitor/2", &erased);
}

#[test]
fn a_full_rekey_ends_an_epoch_at_the_first_page_that_does_not_fit() {
    let World {
        mut cluster,
        keyring,
        mut entropy,
        ..
    } = world(9);
    let keys = keyring.unsealed().expect("unsealed");
    for number in 0..40 {
        new_subject(
            &mut cluster,
            &keys,
            &tenant_id(),
            &format!("other/{number}"),
            &mut entropy,
        );
    }
    let now = control::epoch(&cluster.rows).expect("decodes").expect("exists");
    cluster.propose(&Command::RaiseVersion(2).encode());
    assert_eq!(
        cluster.propose(&Command::RotateRoot(now.epoch).encode()),
        Reply::Done
    );
    let next = control::next_to_replace(&cluster.rows).expect("decodes");
    let bytes_at = |at: usize| {
        let (tree, index) = next[at];
        page_bytes(&cluster, tree, index)
    };
    let filled = (0..next.len()).filter(|at| bytes_at(*at) > 0);
    let filled = Vec::from_iter(filled.take(2));
    let bytes = bytes_at(filled[0]);
    let plan = keys.plan_epoch_within(&cluster.rows, Vec::new(), bytes);
    assert_eq!(plan.expect("plans").pages, next[..filled[1]]);
}

fn page_bytes(cluster: &Cluster, tree: u8, index: u32) -> usize {
    let generation = control::page_generation(&cluster.rows, tree, index).expect("decodes");
    let rows = control::leaf_rows(&cluster.rows, tree, index, generation, None, 512);
    rows.expect("reads").iter().map(|(_, sealed)| sealed.len()).sum()
}
