//! Fuzz targets that open sealed pages.

use eunoe_types::Realm;
use eunoe_types::fuzzing::Bytes;

use super::{MetaPage, PageId, PageKeys, Tree};
use crate::{Entropy, EntropyError, SecretBytes, SecretKey};

const REALM: Realm = Realm([7; 16]);

/// Returns the same nonce every time, which is safe because nothing sealed here is stored.
struct FixedEntropy;

impl Entropy for FixedEntropy {
    fn fill(&mut self, out: &mut [u8]) -> Result<(), EntropyError> {
        out.fill(5);
        Ok(())
    }
}

fn keys() -> PageKeys {
    PageKeys::derive(&SecretKey::from_bytes(&[3; SecretKey::BYTES]))
}

fn sealed(page: PageId, content: &[u8]) -> Vec<u8> {
    let sealed = keys().seal_content(REALM, page, 1, &SecretBytes::from(content), &mut FixedEntropy);
    sealed.expect("sealing accepts any page content")
}

/// Checks that forged bytes do not open as any kind of page.
pub(crate) fn forged_page(bytes: &Bytes) -> bool {
    let page = keys().open_page(REALM, PageId::top(Tree::Key), bytes).is_ok();
    let meta = MetaPage::open(&keys(), REALM, bytes).is_ok();
    assert!(!page && !meta, "a forged page was opened");
    false
}

/// Seals arbitrary content under the right key. If it opens, its keys must encode to the same bytes.
pub(crate) fn page_content(bytes: &Bytes) -> bool {
    let page = PageId::top(Tree::Key);
    let Ok(opened) = keys().open_page(REALM, page, &sealed(page, bytes)) else {
        return false;
    };
    let again = keys().seal_page(REALM, page, 1, &opened.children, &mut FixedEntropy);
    assert_eq!(again, Ok(sealed(page, bytes)), "a page has two encodings");
    true
}

/// The same check for the `meta` page.
pub(crate) fn meta_content(bytes: &Bytes) -> bool {
    let Ok((generation, opened)) = MetaPage::open(&keys(), REALM, &sealed(PageId::META, bytes)) else {
        return false;
    };
    let again = opened.seal(&keys(), REALM, generation, &mut FixedEntropy);
    assert_eq!(
        again,
        Ok(sealed(PageId::META, bytes)),
        "the meta page has two encodings"
    );
    true
}
