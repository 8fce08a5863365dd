//! Verification accepts a correctly prepared epoch, and reports the defect in any other.

use std::assert_matches;

use crate::support::epoch::{Staged, commitments, copy, prepared, sharing};
use crate::support::people::{new_subject, new_tenant};
use crate::support::tamper::OldTrees;
use crate::support::{Cluster, CollidingKids, REALM, Seeded, arena, keyring, levels, other_root, tenant_id};
use eunoe_core::control::{self, Command, PageName, Reply};
use eunoe_crypto::{
    IndexRecord, KeyRecord, LeafName, MetaPage, OpenedRow, PageId, PageKeys, RootKey, RowHeader, RowTag,
    SecretKey, Tree,
};
use eunoe_keyring::{EpochPlan, Keyring, VerifyError, sharing_params};
use eunoe_types::Kid;

const ROWS_DIFFER: &str = "a leaf page would lose or change a row, or retain an erased one";
const KEYS_DIFFER: &str = "a page reuses an old key or has lost its key";

/// A tenant with subjects that share leaf pages. One of them is fenced.
struct World {
    cluster: Cluster,
    keyring: Keyring,
    root: RootKey,
    entropy: CollidingKids,
    erased: Kid,
}

impl World {
    fn new() -> Self {
        let (mut cluster, root) = Cluster::bootstrap(7);
        let keyring = keyring(&cluster, &root);
        let mut entropy = CollidingKids(Seeded(1_007));
        let keys = keyring.unsealed().expect("unsealed");
        let tenant = new_tenant(&mut cluster, &keys, &tenant_id(), &mut entropy);
        let mut person = |number| {
            let name = format!("visitor/{number}");
            new_subject(&mut cluster, &keys, &tenant_id(), &name, &mut entropy)
        };
        let people: Vec<Kid> = (0..12).map(&mut person).collect();
        let shares_leaf = |kid: &&Kid| people.iter().filter(|other| leaf(**other) == leaf(**kid)).count() > 2;
        let erased = *people.iter().find(shares_leaf).expect("leaf pages are shared");
        cluster.erase(tenant, erased);
        keyring.reconcile(&cluster.rows).expect("reads");
        Self {
            cluster,
            keyring,
            root,
            entropy,
            erased,
        }
    }

    fn prepared(&mut self) -> Staged {
        let erased = vec![self.erased];
        let (attempt, next_epoch) = prepared(&mut self.cluster, &self.keyring, erased, &mut self.entropy);
        Staged::of(attempt, next_epoch)
    }

    fn old(&self) -> OldTrees<'_> {
        OldTrees {
            root: &self.root,
            rows: &self.cluster.rows,
        }
    }

    /// Verifies the staged attempt with this root.
    fn verify(&self, root: &RootKey) -> Result<Option<SecretKey>, VerifyError> {
        let keys = self.keyring.unsealed().expect("unsealed");
        let epoch = control::epoch(&self.cluster.rows)
            .expect("decodes")
            .expect("genesis is applied");
        keys.verify_epoch(&self.cluster.rows, &epoch, root)
    }

    /// The first leaf page of a tree that the current attempt replaces.
    fn replaced(&self, tree: Tree) -> PageId {
        let list = control::pending_epoch(&self.cluster.rows).expect("decodes");
        let pages = list.expect("an attempt is in progress").pages;
        let (_, index) = pages
            .iter()
            .find(|(tag, _)| *tag == tree.tag())
            .expect("replaces one");
        PageId {
            tree,
            level: levels().get(),
            index: *index,
        }
    }
}

fn leaf(kid: Kid) -> PageId {
    levels().leaf(&LeafName::Key(kid))
}

/// Prepares an attempt that erases one subject, tampers with it, and returns the result of verification.
fn verify_tampered(tamper: impl FnOnce(&World, &mut Staged)) -> Result<(), &'static str> {
    verify_tampered_in(World::new(), tamper)
}

fn verify_tampered_in(
    mut world: World,
    tamper: impl FnOnce(&World, &mut Staged),
) -> Result<(), &'static str> {
    let mut staged = world.prepared();
    tamper(&world, &mut staged);
    staged.stage(&mut world.cluster);
    match world.verify(&staged.root) {
        Ok(_) => Ok(()),
        Err(VerifyError::Wrong(what)) => Err(what),
        Err(VerifyError::Keyring(error)) => panic!("cannot verify: {error}"),
    }
}

/// The indices of a leaf page's staged rows.
fn row_indices(staged: &Staged, page: PageId) -> Vec<usize> {
    let is_of =
        |(tree, index, ..): &(u8, u32, [u8; 16], Vec<u8>)| (*tree, *index) == (page.tree.tag(), page.index);
    (0..staged.rows.len())
        .filter(|at| is_of(&staged.rows[*at]))
        .collect()
}

fn opened(staged: &mut Staged, page: PageId, at: usize) -> OpenedRow {
    let keys = staged.keys(page);
    let (_, _, tag, sealed) = &staged.rows[at];
    keys.open_row(REALM, page, RowTag(*tag), sealed)
        .expect("its own key opens it")
}

/// Replaces the staged row at index `at` with the content of `from` under `header`, keeping the row's tag.
fn rewrite_row(staged: &mut Staged, page: PageId, at: usize, from: &OpenedRow, header: RowHeader) {
    let keys = staged.keys(page);
    let tag = RowTag(staged.rows[at].2);
    let sealed = keys.seal_row(REALM, page, tag, header, &from.content, &mut Seeded(8));
    staged.rows[at].3 = sealed.expect("seals");
}

/// Rewrites one row in place with a modified header.
fn rewrite_header(world: &World, staged: &mut Staged, change: impl FnOnce(&mut RowHeader)) {
    let page = leaf(world.erased);
    let at = row_indices(staged, page)[0];
    let row = opened(staged, page, at);
    let mut header = row.header;
    change(&mut header);
    rewrite_row(staged, page, at, &row, header);
}

#[test]
fn valid_epoch_verifies_with_the_root_from_any_two_holders() {
    let mut world = World::new();
    for erased in [vec![], vec![world.erased]] {
        let (attempt, prepared) = prepared(&mut world.cluster, &world.keyring, erased, &mut world.entropy);
        for chunk in &prepared.chunks {
            world.cluster.propose(chunk);
        }
        world.cluster.share(attempt, commitments(&prepared.dealt));
        for pair in [[0, 1], [0, 2], [1, 2]] {
            let root = world
                .cluster
                .rebuilt(&prepared.dealt, &pair)
                .expect("two are enough");
            world.verify(&root).expect("the attempt is valid");
        }
        assert!(world.cluster.rebuilt(&prepared.dealt, &[2]).is_none());
    }
}

#[test]
fn unpacked_but_unmodified_epoch_verifies() {
    assert_eq!(verify_tampered(|_, _| {}), Ok(()));
}

#[test]
fn lost_row_is_detected() {
    let lost = verify_tampered(|world, staged| {
        let at = row_indices(staged, leaf(world.erased))[0];
        staged.rows.remove(at);
    });
    assert_eq!(lost, Err(ROWS_DIFFER));
}

#[test]
fn retained_row_of_an_erased_key_is_detected_in_both_trees() {
    for tree in [Tree::Key, Tree::Index] {
        let result = verify_tampered(|world, staged| {
            let old = world.old();
            let page = world.replaced(tree);
            let keys = PageKeys::derive(&old.key(page));
            let rows = control::leaf_rows(old.rows, tree.tag(), page.index, 0, None, 99).expect("reads");
            let mut rows = rows.into_iter().map(|(tag, sealed)| {
                let row = keys.open_row(REALM, page, RowTag(tag), &sealed);
                row.expect("its own key opens it")
            });
            let name_of_erased = |row: &OpenedRow| match tree {
                Tree::Index => {
                    let record = IndexRecord::decode(&row.content).expect("decodes");
                    (record.kid == world.erased).then_some(LeafName::Index(record.locator))
                }
                Tree::Key | Tree::Meta => {
                    let record = KeyRecord::decode(&row.content).expect("decodes");
                    (record.kid == world.erased).then_some(LeafName::Key(record.kid))
                }
            };
            let named = rows.find_map(|row| name_of_erased(&row).map(|name| (name, row)));
            let (name, row) = named.expect("the row exists");
            let tag = staged.keys(page).tag(&name);
            staged.rows.push((tree.tag(), page.index, tag.0, Vec::new()));
            let header = RowHeader {
                generation: staged.attempt,
                version: row.header.version,
            };
            rewrite_row(staged, page, staged.rows.len() - 1, &row, header);
        });
        assert_eq!(result, Err(ROWS_DIFFER));
    }
}

#[test]
fn page_that_keeps_its_key_is_detected_on_every_level() {
    for above in [false, true] {
        let result = verify_tampered(|world, staged| {
            let page = leaf(world.erased);
            let (parent, _) = page.parent().expect("the page has a parent");
            staged.keep_key(&world.old(), if above { parent } else { page });
        });
        assert_eq!(result, Err(KEYS_DIFFER));
    }
}

#[test]
fn lost_or_reused_page_key_is_detected() {
    let sibling = |world: &World| {
        let (above, slot) = leaf(world.erased).parent().expect("the page has a parent");
        // `slot ^ 1` is a sibling that is unrelated to the replaced pages.
        (above, slot ^ 1, slot)
    };
    let lost = verify_tampered(|world, staged| {
        let (above, other, _) = sibling(world);
        let mut children = staged.children(above);
        children.replace(other, &SecretKey::generate(&mut Seeded(9)).expect("generates"));
        staged.put(above, &children);
    });
    assert_eq!(lost, Err(KEYS_DIFFER));

    // Give a replaced page its sibling's key, which the old root can unwrap, and encrypt all its rows under
    // that key.
    let foreign = verify_tampered(|world, staged| {
        let (above, other, slot) = sibling(world);
        let page = above.child(slot);
        let key = world.old().key(above.child(other));
        let keys = PageKeys::derive(&key);
        for at in row_indices(staged, page) {
            let row = opened(staged, page, at);
            let record = KeyRecord::decode(&row.content).expect("decodes");
            let tag = keys.tag(&LeafName::Key(record.kid));
            let sealed = keys.seal_row(REALM, page, tag, row.header, &row.content, &mut Seeded(8));
            staged.rows[at].2 = tag.0;
            staged.rows[at].3 = sealed.expect("seals");
        }
        let mut children = staged.children(above);
        children.replace(slot, &key);
        staged.put(above, &children);
    });
    assert_eq!(foreign, Err(KEYS_DIFFER));
}

#[test]
fn meta_page_with_wrong_keys_or_attempt_is_detected() {
    for (locator, later) in [(true, 0), (false, 1)] {
        let other = verify_tampered(|_, staged| {
            let root = staged.root.page_keys();
            let meta = MetaPage::open(&root, REALM, staged.staged_page(PageId::META));
            let (_, mut meta) = meta.expect("its own root opens it");
            if locator {
                meta.locator_root = SecretKey::generate(&mut Seeded(9)).expect("generates");
            }
            let sealed = meta.seal(&root, REALM, staged.attempt + later, &mut Seeded(6));
            *staged.staged_page(PageId::META) = sealed.expect("seals");
        });
        assert_eq!(
            other,
            Err("the meta page has the wrong locator root or generation")
        );
    }
}

/// The transparency log's signing key must change once it may have been exposed. Verification returns the new
/// key.
#[test]
fn exposed_log_key_that_is_not_replaced_is_detected() {
    let exposed = || {
        let mut world = World::new();
        assert_eq!(
            world.cluster.propose(&Command::ReplaceLogKey.encode()),
            Reply::Done
        );
        world
    };
    let mut world = exposed();
    let before = world.keyring.unsealed().expect("unsealed").log_key().duplicate();
    let erased = vec![world.erased];
    let (attempt, next_epoch) = prepared(&mut world.cluster, &world.keyring, erased, &mut world.entropy);
    let new_key = next_epoch.log_key.as_ref().expect("another key").duplicate();
    let staged = Staged::of(attempt, next_epoch);
    staged.stage(&mut world.cluster);
    let returned = world
        .verify(&staged.root)
        .expect("the attempt is valid")
        .expect("another key");
    assert!(returned.matches(&new_key) && !returned.matches(&before));

    let stays = verify_tampered_in(exposed(), |world, staged| {
        let root = staged.root.page_keys();
        let meta = MetaPage::open(&root, REALM, staged.staged_page(PageId::META));
        let (_, mut meta) = meta.expect("its own root opens it");
        meta.log_key = world.keyring.unsealed().expect("unsealed").log_key().duplicate();
        let sealed = meta.seal(&root, REALM, staged.attempt, &mut Seeded(6));
        *staged.staged_page(PageId::META) = sealed.expect("seals");
    });
    assert_eq!(
        stays,
        Err("the transparency log's signing key would not be replaced")
    );
}

#[test]
fn extra_missing_or_damaged_pages_are_detected() {
    let extra = verify_tampered(|world, staged| {
        let (above, _) = leaf(world.erased).parent().expect("the page has a parent");
        let name = |index| PageName {
            tree: above.tree.tag(),
            level: above.level,
            index,
        };
        let other = above.index ^ 1;
        let sealed = control::page(&world.cluster.rows, name(other)).expect("reads");
        staged.pages.push((name(other), sealed.expect("the page exists")));
    });
    assert_eq!(extra, Err("it would replace pages that it does not list"));

    let missing = verify_tampered(|world, staged| {
        let (above, _) = leaf(world.erased).parent().expect("the page has a parent");
        let is_it = |name: &PageName| {
            (name.tree, name.level, name.index) == (above.tree.tag(), above.level, above.index)
        };
        staged.pages.retain(|(name, _)| !is_it(name));
    });
    assert_eq!(missing, Err("a page is missing"));

    let damaged = verify_tampered(|_, staged| staged.staged_page(PageId::top(Tree::Key))[40] ^= 1);
    assert_eq!(damaged, Err("a page cannot be decrypted"));
}

#[test]
fn swapped_rows_and_changed_versions_are_detected() {
    let swapped = verify_tampered(|world, staged| {
        let page = leaf(world.erased);
        let [one, other] = row_indices(staged, page)[..2] else {
            panic!("two survivors")
        };
        let rows = [one, other].map(|at| opened(staged, page, at));
        rewrite_row(staged, page, one, &rows[1], rows[1].header);
        rewrite_row(staged, page, other, &rows[0], rows[0].header);
    });
    assert_eq!(swapped, Err("a row is stored under the wrong tag"));

    let newer = verify_tampered(|world, staged| {
        rewrite_header(world, staged, |header| header.version += 1);
    });
    assert_eq!(newer, Err(ROWS_DIFFER));

    let damaged = verify_tampered(|world, staged| {
        let at = row_indices(staged, leaf(world.erased))[0];
        staged.rows[at].3[40] ^= 1;
    });
    assert_eq!(damaged, Err("a row cannot be decrypted"));
}

#[test]
fn output_of_another_attempt_is_detected() {
    let page = verify_tampered(|_, staged| {
        let top = PageId::top(Tree::Key);
        let children = staged.children(top);
        let sealed =
            staged
                .root
                .page_keys()
                .seal_page(REALM, top, staged.attempt + 1, &children, &mut Seeded(5));
        *staged.staged_page(top) = sealed.expect("seals");
    });
    assert_eq!(page, Err("a page belongs to another attempt"));

    let row = verify_tampered(|world, staged| {
        rewrite_header(world, staged, |header| header.generation += 1);
    });
    assert_eq!(row, Err("a row belongs to another generation"));

    // Stage the whole output of the previous attempt, and verify it under that attempt's root.
    let mut world = World::new();
    let before = world.prepared();
    world.prepared();
    before.stage_as(&mut world.cluster, before.attempt + 1);
    let verified = world.verify(&before.root);
    assert_matches!(
        verified,
        Err(VerifyError::Wrong(
            "the meta page has the wrong locator root or generation"
        ))
    );
}

#[test]
fn unchanged_or_wrong_root_is_detected() {
    let stays = verify_tampered(|world, staged| {
        let tops =
            [Tree::Key, Tree::Index].map(|tree| (PageId::top(tree), staged.children(PageId::top(tree))));
        let meta = MetaPage::open(&staged.root.page_keys(), REALM, staged.staged_page(PageId::META));
        let (_, meta) = meta.expect("its own root opens it");
        staged.root = copy(&world.root);
        let sealed = meta.seal(&staged.root.page_keys(), REALM, staged.attempt, &mut Seeded(6));
        *staged.staged_page(PageId::META) = sealed.expect("seals");
        for (top, children) in tops {
            staged.put(top, &children);
        }
    });
    assert_eq!(stays, Err("its root is the current root"));
    assert_eq!(
        verify_tampered(|_, staged| staged.root = other_root(99)),
        Err("the meta page cannot be decrypted")
    );
}

#[test]
fn erasing_a_key_without_its_pages_is_detected() {
    let mut world = World::new();
    let plan = EpochPlan {
        keys: vec![world.erased],
        pages: Vec::new(),
    };
    let attempt = world.cluster.start_attempt(&plan);
    let keys = world.keyring.unsealed().expect("unsealed");
    let params = sharing_params(&sharing()).expect("valid sharing parameters");
    let next_epoch = keys.prepare_epoch(
        &world.cluster.rows,
        &plan,
        attempt,
        params,
        &arena(),
        &mut world.entropy,
    );
    let staged = Staged::of(attempt, next_epoch.expect("prepares"));
    staged.stage(&mut world.cluster);
    assert_matches!(
        world.verify(&staged.root),
        Err(VerifyError::Wrong("a key that it erases is in none of its pages"))
    );
}

#[test]
fn verification_fails_without_an_attempt() {
    let world = World::new();
    assert_matches!(
        world.verify(&other_root(1)),
        Err(VerifyError::Wrong("no attempt is in progress"))
    );
}
