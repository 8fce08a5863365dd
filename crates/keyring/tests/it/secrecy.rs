//! Two realms share no key material, and no key appears in anything that is printed, proposed or stored.

use crate::support::{Cluster, NOW, Rows, Seeded, genesis, keyring, tenant_id};
use eunoe_core::control::Command;

#[test]
fn genesis_prepared_twice_differs_in_root_and_in_every_page() {
    let one = genesis(1);
    let two = genesis(2);
    assert_ne!(one.dealt.root().commitment(), two.dealt.root().commitment());
    assert_ne!(
        one.dealt.root().encode().expose(),
        two.dealt.root().encode().expose()
    );
    let pages = |commands: &[Vec<u8>]| -> Vec<Vec<u8>> {
        let mut sealed = Vec::new();
        for command in commands {
            if let Command::StagePages { pages, .. } = Command::decode(command).expect("decodes") {
                sealed.extend(pages.iter().map(|page| page.sealed.to_vec()));
            }
        }
        sealed
    };
    let one = pages(&one.commands);
    let two = pages(&two.commands);
    // The locator page, and for each tree of two levels a top page and its 32 children.
    assert_eq!((one.len(), two.len()), (1 + 2 * 33, 1 + 2 * 33));
    assert!(
        one.iter().zip(&two).all(|(one, two)| one != two),
        "two realms share a page"
    );
}

#[test]
fn the_root_is_in_no_command_and_in_no_row() {
    let prepared = genesis(1);
    let root = prepared.dealt.root().encode();
    let raw = &root.expose()[2..];
    assert_eq!(raw.len(), 32);
    let holds = |bytes: &[u8]| bytes.windows(raw.len()).any(|part| part == raw);
    assert!(
        holds(&[b"before", raw, b"after"].concat()),
        "the search finds a value that is present"
    );
    assert!(!prepared.commands.iter().any(|command| holds(command)));
    let (cluster, _) = Cluster::bootstrap(1);
    assert!(!cluster.rows.0.values().any(|value| holds(value)));
}

#[test]
fn names_of_people_and_conversations_are_in_no_row() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().expect("unsealed");
    let mut entropy = Seeded(2);
    let tenant = keys
        .new_tenant(&cluster.rows, &tenant_id(), NOW, &mut entropy)
        .expect("prepares")
        .expect("the name is free");
    cluster.create(&tenant);
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("the tenant exists");
    let subject = keys
        .new_subject(&cluster.rows, &tenant, "visitor/canary", NOW, &mut entropy)
        .expect("prepares")
        .expect("the name is free");
    cluster.create(&subject);
    let chat = keys
        .new_conversation(
            &cluster.rows,
            &tenant,
            None,
            Some(b"ticket-canary"),
            NOW,
            &mut entropy,
        )
        .expect("prepares")
        .expect("the name is free");
    cluster.create(&chat);
    let found = |rows: &Rows, needle: &[u8]| {
        rows.0.iter().any(|(key, value)| {
            [key, value]
                .iter()
                .any(|bytes| bytes.windows(needle.len()).any(|w| w == needle))
        })
    };
    assert!(!found(&cluster.rows, b"canary"));
    cluster.rows.0.insert(vec![0xff], b"a canary".to_vec());
    assert!(
        found(&cluster.rows, b"canary"),
        "the search finds a value that is present"
    );
}

#[test]
fn debug_prints_no_key_bytes() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().expect("unsealed");
    let prepared = keys
        .new_tenant(&cluster.rows, &tenant_id(), NOW, &mut Seeded(2))
        .expect("prepares")
        .expect("the name is free");
    cluster.create(&prepared);
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("the tenant exists");
    let printed = format!("{root:?} {:?}", tenant.key());

    // Search for the bytes both in an array's `Debug` format and as hex.
    let raw = &root.encode().expose()[2..].to_vec();
    let kid = prepared.kid.0.to_vec();
    for secret in [raw, &kid] {
        let list = format!("{:?}", &secret[..4]);
        let list = list.trim_matches(['[', ']']);
        let hex = hex::encode(&secret[..4]);
        assert!(!printed.contains(list) && !printed.contains(&hex), "{printed}");
    }
}
