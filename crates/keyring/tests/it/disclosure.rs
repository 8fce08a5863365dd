//! The key-disclosure check: an attacker with every byte ever written and the newest root can decrypt all
//! live keys and no erased ones. The same check detects an incorrectly built epoch.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::attacker::{Loot, loot};
use crate::support::epoch::{Staged, copy, epoch, prepared};
use crate::support::people::{new_bucket, new_conversation, new_subject, new_tenant};
use crate::support::tamper::OldTrees;
use crate::support::{Cluster, CollidingKids, REALM, Seeded, keyring, levels, tenant_id};
use eunoe_core::control::{self, Command, KeyState, Reply};
use eunoe_crypto::{Entropy as _, LeafName, MetaPage, PageId, PageKeys, RootKey, RowHeader, RowTag, Tree};
use eunoe_keyring::Keyring;
use eunoe_types::{Kid, TenantId};

struct World {
    cluster: Cluster,
    keyring: Keyring,
    root: RootKey,
    entropy: CollidingKids,
    /// Every key that was ever created, with the tenant that it belongs to.
    keys: BTreeMap<Kid, Kid>,
    /// The bytes of every key, as recorded by earlier checks.
    bytes: BTreeMap<Kid, [u8; 32]>,
    names: u32,
}

impl World {
    fn new(seed: u64) -> Self {
        let (cluster, root) = Cluster::bootstrap(seed);
        let keyring = keyring(&cluster, &root);
        Self {
            cluster,
            keyring,
            root,
            entropy: CollidingKids(Seeded(seed + 1_000)),
            keys: BTreeMap::new(),
            bytes: BTreeMap::new(),
            names: 0,
        }
    }

    fn below(&mut self, limit: usize) -> usize {
        let mut bytes = [0; 4];
        self.entropy.0.fill(&mut bytes).expect("randomness");
        u32::from_le_bytes(bytes) as usize % limit
    }

    fn state(&self, kid: &Kid) -> KeyState {
        let row = control::key_state(&self.cluster.rows, kid).expect("decodes");
        row.expect("was created").state
    }

    fn tenant_name(number: usize) -> TenantId {
        TenantId::new(&format!("t{number}")).expect("a name")
    }

    /// Adds a subject with all related keys, under a new or a reused name.
    fn join(&mut self) {
        let keys = self.keyring.unsealed().expect("unsealed");
        let number = self.below(2);
        let name = self.below(12);
        let id = Self::tenant_name(number);
        let cluster = &mut self.cluster;
        let entropy = &mut self.entropy;
        let known = keys.tenant(&cluster.rows, &id).expect("the lookup succeeds");
        let tenant = match known.filter(|tenant| !keys.is_fenced(&tenant.key().kid())) {
            Some(tenant) => tenant.key().kid(),
            None => new_tenant(cluster, &keys, &id, entropy),
        };
        let of = keys
            .tenant(&cluster.rows, &id)
            .expect("the lookup succeeds")
            .expect("the tenant exists");
        let name = format!("visitor/{name}");
        let known = keys
            .subject(&cluster.rows, &of, &name)
            .expect("the lookup succeeds");
        let person = match known.filter(|kid| !keys.is_fenced(kid)) {
            Some(person) => person,
            None => new_subject(cluster, &keys, &id, &name, entropy),
        };
        self.names += 1;
        let label = format!("{}", self.names);
        let created = [
            tenant,
            person,
            new_conversation(cluster, &keys, &id, Some(person), Some(&label), entropy),
            new_conversation(cluster, &keys, &id, None, None, entropy),
            new_bucket(cluster, &keys, &id, self.names, entropy),
        ];
        self.keys.extend(created.map(|kid| (kid, tenant)));
    }

    /// Fences a random active key.
    fn fence(&mut self) {
        let active: Vec<(Kid, Kid)> = self.keys.iter().map(|(kid, tenant)| (*kid, *tenant)).collect();
        let active: Vec<_> = active
            .into_iter()
            .filter(|(kid, _)| self.state(kid) == KeyState::Active)
            .collect();
        if active.is_empty() {
            return;
        }
        let (kid, tenant) = active[self.below(active.len())];
        if kid == tenant && self.below(4) > 0 {
            return; // Erase whole tenants less often.
        }
        self.cluster.erase(tenant, kid);
        self.keyring.reconcile(&self.cluster.rows).expect("reads");
    }

    /// A random subset of the fenced keys.
    fn some_fenced(&mut self) -> Vec<Kid> {
        let fenced = self.cluster.fenced();
        fenced.into_iter().filter(|_| self.below(4) > 0).collect()
    }

    fn abort_an_attempt(&mut self) {
        let erased = self.some_fenced();
        let (attempt, next_epoch) = prepared(&mut self.cluster, &self.keyring, erased, &mut self.entropy);
        for chunk in next_epoch.chunks.iter().take(1) {
            assert_eq!(self.cluster.propose(chunk), Reply::Done);
        }
        let abort = Command::AbortEpoch { attempt };
        assert_eq!(self.cluster.propose(&abort.encode()), Reply::Done);
    }

    fn epoch(&mut self) {
        self.record_key_bytes();
        let erased = self.some_fenced();
        self.root = epoch(&mut self.cluster, &self.keyring, erased, &mut self.entropy);
    }

    fn loot(&self) -> Loot {
        loot(&self.cluster.written, levels(), &self.root)
    }

    /// Records the bytes of the keys while they can still be decrypted.
    fn record_key_bytes(&mut self) {
        self.bytes.extend(self.loot().keys);
    }

    /// Fails if the attacker can reach an erased key, or cannot reach a live one.
    fn check(&self) -> Result<(), String> {
        let loot = self.loot();
        for kid in self.keys.keys() {
            let erased = matches!(self.state(kid), KeyState::Erased { .. });
            let shown = loot.keys.contains_key(kid) || loot.named.contains(kid);
            if erased && (shown || loot.holds(&self.bytes[kid])) {
                return Err("an erased key is reachable".to_owned());
            }
            if !erased && !loot.keys.contains_key(kid) {
                return Err("a live key is unreachable".to_owned());
            }
            if let (false, Some(known)) = (erased, self.bytes.get(kid))
                && loot.keys[kid] != *known
            {
                return Err("a live key changed".to_owned());
            }
        }
        Ok(())
    }
}

#[test]
fn e25_newest_root_never_reaches_an_erased_key() {
    let mut erased = 0;
    let mut alive = 0;
    for seed in 0..24 {
        let mut world = World::new(seed);
        world.join();
        for _ in 0..24 {
            match world.below(10) {
                0..3 => world.join(),
                3..6 => world.fence(),
                6 => world.abort_an_attempt(),
                7 => world.cluster.sweep(),
                _ => {
                    world.epoch();
                    assert_eq!(world.check(), Ok(()), "seed {seed}");
                }
            }
        }
        world.epoch();
        assert_eq!(world.check(), Ok(()), "seed {seed}");
        let erased_keys = world
            .keys
            .keys()
            .filter(|kid| matches!(world.state(kid), KeyState::Erased { .. }));
        let erased_keys = erased_keys.count();
        erased += erased_keys;
        alive = alive + world.keys.len() - erased_keys;
    }
    assert!(
        erased > 100 && alive > 100,
        "the histories have too few erased or live keys: {erased} {alive}"
    );
}

#[test]
fn e25_old_root_reaches_erased_keys_so_it_must_be_destroyed() {
    let (mut world, erased) = one_to_erase();
    let old = copy(&world.root);
    world.tampered_epoch(vec![erased], |_, _| {});
    assert_eq!(world.check(), Ok(()));
    world.root = old;
    assert_eq!(world.check(), Err("an erased key is reachable".to_owned()));
}

/// A tenant with subjects that share leaf pages. One of them is fenced.
fn one_to_erase() -> (World, Kid) {
    let mut world = World::new(7);
    let keys = world.keyring.unsealed().expect("unsealed");
    let cluster = &mut world.cluster;
    let entropy = &mut world.entropy;
    let tenant = new_tenant(cluster, &keys, &tenant_id(), entropy);
    let people: Vec<Kid> = (0..12)
        .map(|number| {
            new_subject(
                cluster,
                &keys,
                &tenant_id(),
                &format!("visitor/{number}"),
                entropy,
            )
        })
        .collect();
    world.keys.extend(people.iter().map(|kid| (*kid, tenant)));
    world.keys.insert(tenant, tenant);
    let leaf = |kid: &Kid| levels().leaf(&LeafName::Key(*kid));
    let shares = |kid: &&Kid| people.iter().filter(|other| leaf(other) == leaf(kid)).count() > 1;
    let erased = *people.iter().find(shares).expect("leaf pages are shared");
    world.cluster.erase(tenant, erased);
    world.keyring.reconcile(&world.cluster.rows).expect("reads");
    (world, erased)
}

impl World {
    /// Runs a re-key that is tampered with before it is staged.
    fn tampered_epoch(&mut self, erased: Vec<Kid>, tamper: impl FnOnce(&OldTrees<'_>, &mut Staged)) {
        self.record_key_bytes();
        let (attempt, next_epoch) = prepared(&mut self.cluster, &self.keyring, erased, &mut self.entropy);
        let mut staged = Staged::of(attempt, next_epoch);
        let old = OldTrees {
            root: &self.root,
            rows: &self.cluster.rows,
        };
        tamper(&old, &mut staged);
        self.root = staged.commit(&mut self.cluster);
    }
}

/// Whether the check detects an epoch that was tampered with.
fn is_caught(tamper: impl FnOnce(&OldTrees<'_>, &mut Staged, Kid)) -> bool {
    let (mut world, erased) = one_to_erase();
    world.tampered_epoch(vec![erased], |old, staged| tamper(old, staged, erased));
    world.check() == Err("an erased key is reachable".to_owned())
}

fn leaf(kid: Kid) -> PageId {
    levels().leaf(&LeafName::Key(kid))
}

#[test]
fn e25_an_untampered_epoch_passes() {
    assert!(!is_caught(|_, _, _| {}));
}

#[test]
fn e25_a_leaf_page_that_keeps_its_key_is_caught() {
    assert!(is_caught(|old, staged, kid| staged.keep_key(old, leaf(kid))));
}

#[test]
fn e25_an_ancestor_page_that_keeps_its_key_is_caught() {
    assert!(is_caught(|old, staged, kid| {
        let (above, _) = leaf(kid).parent().expect("the page has a parent");
        staged.keep_key(old, above);
    }));
}

#[test]
fn e25_a_top_page_that_is_only_sealed_again_is_caught() {
    for tree in [Tree::Key, Tree::Index] {
        assert!(is_caught(|old, staged, _| {
            let top = PageId::top(tree);
            staged.put(top, &old.children(top));
        }));
    }
}

#[test]
fn e25_an_unchanged_root_is_caught() {
    assert!(is_caught(|old, staged, _| {
        let tops =
            [Tree::Key, Tree::Index].map(|tree| (PageId::top(tree), staged.children(PageId::top(tree))));
        let meta = MetaPage::open(&staged.root.page_keys(), REALM, staged.staged_page(PageId::META));
        let (_, meta) = meta.expect("its own root opens it");
        staged.root = copy(old.root);
        let sealed = meta.seal(&staged.root.page_keys(), REALM, staged.attempt, &mut Seeded(6));
        *staged.staged_page(PageId::META) = sealed.expect("seals");
        for (top, children) in tops {
            staged.put(top, &children);
        }
    }));
}

#[test]
fn e25_a_fenced_row_that_is_left_in_is_caught() {
    assert!(is_caught(|old, staged, kid| {
        let page = leaf(kid);
        let name = LeafName::Key(kid);
        let keys = PageKeys::derive(&old.key(page));
        let tag = keys.tag(&name);
        let sealed = control::leaf_row(old.rows, page.tree.tag(), page.index, &tag.0).expect("reads");
        let row = keys.open_row(REALM, page, tag, &sealed.expect("the row exists"));
        let row = row.expect("its own key opens it");
        let new = staged.keys(page);
        let header = RowHeader {
            generation: staged.attempt,
            version: row.header.version,
        };
        let tag: RowTag = new.tag(&name);
        let sealed = new.seal_row(REALM, page, tag, header, &row.content, &mut Seeded(8));
        staged
            .rows
            .push((page.tree.tag(), page.index, tag.0, sealed.expect("seals")));
    }));
}

#[test]
fn e25_a_row_that_an_epoch_omits_is_caught_as_lost() {
    let (mut world, erased) = one_to_erase();
    world.tampered_epoch(vec![erased], |_, staged| {
        let at = staged.rows.iter().position(|(tree, ..)| *tree == Tree::Key.tag());
        staged
            .rows
            .remove(at.expect("the erased key shares its leaf page"));
    });
    assert_eq!(world.check(), Err("a live key is unreachable".to_owned()));
}

#[test]
fn every_key_has_a_distinct_kid() {
    // The check is keyed by kid, so two keys with the same kid would hide each other.
    let (world, _) = one_to_erase();
    let loot = world.loot();
    assert_eq!(BTreeSet::from_iter(loot.keys.values()).len(), world.keys.len());
    assert_eq!(loot.keys.len(), world.keys.len());
}
