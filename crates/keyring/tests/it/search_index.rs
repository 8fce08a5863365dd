//! The search index counts as held keys until it has forgotten what was erased.

use eunoe_core::ShardRange;
use eunoe_core::control::{self, EpochRow};
use eunoe_search::{Address, Condition, Kind, SearchIndex, Table};
use eunoe_types::Kid;

use crate::support::epoch::epoch;
use crate::support::people::{new_subject, new_tenant};
use crate::support::{Cluster, Rows, Seeded, keyring, tenant_id};

/// Indexes an address as that of `owner`, from a row that also needs `key`.
fn add(index: &SearchIndex, tenant: Kid, owner: Kid, key: Kid, address: &str) {
    let table = index.table(tenant, Kind::People).expect("there is space");
    while table.read().may_extend(ShardRange::ALL) {
        let empty = Rows(Default::default());
        table
            .write()
            .extend_people(&empty, tenant, ShardRange::ALL)
            .expect("reads");
    }
    index.note_attributes(Some(tenant), owner);
    let mut table = table.write();
    let mut contents = index.contents();
    contents.add_keys([tenant, owner, key]);
    contents.add_value(address);
    let pending = table.pending(ShardRange::ALL).expect("the person is noted");
    table.fill(pending, contents.into_block(tenant, owner, |_| false));
}

fn confirmed(index: &SearchIndex, table: &Table, address: &str) -> Vec<Kid> {
    table.confirmed(&index.probe(&Condition::of_address(&Address::parse(address))))
}

fn current(cluster: &Cluster) -> EpochRow {
    control::epoch(&cluster.rows)
        .expect("decodes")
        .expect("genesis is applied")
}

#[test]
fn no_epoch_is_attested_before_the_index_has_wiped_what_derives_from_its_erased_keys() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let entropy = &mut Seeded(2);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().unwrap();
    let tenant = new_tenant(&mut cluster, &keys, &tenant_id(), entropy);
    let [anna, bert, carl] =
        ["anna", "bert", "carl"].map(|name| new_subject(&mut cluster, &keys, &tenant_id(), name, entropy));
    let index = keys.start_search_index(&cluster.rows, entropy).unwrap();
    add(index, tenant, anna, anna, "anna@example.com");
    add(index, tenant, bert, anna, "bert@example.com");
    add(index, tenant, carl, carl, "carl@example.com");
    let table = index.table(tenant, Kind::People).unwrap();
    let digest = index.digest(b"a query");
    drop(keys);
    let remembered = || {
        let of = |name| {
            keyring
                .with_search_index(|index| confirmed(index, &table.read(), name))
                .unwrap()
        };
        ["anna@example.com", "bert@example.com", "carl@example.com"]
            .map(of)
            .concat()
    };

    // This node applies the fence together with the switch.
    cluster.erase(tenant, anna);
    let fenced = cluster.fenced();
    epoch(&mut cluster, &keyring, fenced, entropy);
    assert_eq!(remembered(), [anna, bert, carl]);
    assert!(keyring.has_stale_search_index() && !keyring.former_is_gone(&current(&cluster)));
    keyring.forget_erased(&cluster.rows).unwrap();
    assert_eq!(remembered(), [carl]);
    assert!(!keyring.has_stale_search_index() && keyring.former_is_gone(&current(&cluster)));
    assert_ne!(
        keyring.with_search_index(|index| index.digest(b"a query")),
        Some(digest)
    );

    // A metric must not wait for the build, which may itself wait for the metrics.
    let locked = table.write();
    assert_eq!(keyring.with_search_index(SearchIndex::bytes), Some(0));
    drop(locked);

    let keys = keyring.unsealed().unwrap();
    let empty = Table::default().bytes();
    keyring.seal();
    assert!(!keyring.is_wiped() && table.read().bytes() > empty);
    drop(keys);
    assert!(keyring.is_wiped() && table.read().bytes() == empty);
    assert_eq!(keyring.arena().used(), 0);
}
