//! Adoption makes a key, the dependent, erasable with a second key besides its parent, the adopter. A person
//! adopts their linked visitors, and a visitor adopts a conversation whose principal is staff.
//!
//! The dependent is listed among the adopter's children, so an erasure finds it in the usual way. Unlike a
//! child's, its content does not need the adopter's key and stays readable until it is fenced itself.

use eunoe_types::{Fault, Kid};

use crate::control::erasure::row::{child_key, children_prefix, kid_of};
use crate::control::scan::{prefixed, range};
use crate::{StateView, table};

/// The value of a child row that lists a dependent.
pub(in crate::control) const ADOPTED: &[u8] = &[1];
/// Maximum adopters of one key.
pub(super) const ADOPTERS_MAX: usize = 16;
/// Number of children read per batch.
const PAGE: usize = 1_024;

pub(in crate::control) fn adopter_key(dependent: &Kid, adopter: &Kid) -> Vec<u8> {
    table::key(table::ADOPTER, &[dependent.as_bytes(), adopter.as_bytes()])
}

/// Returns the keys that a key is erased with, other than its ancestors.
pub fn adopters(view: &dyn StateView, dependent: &Kid) -> Result<Vec<Kid>, Fault> {
    let prefix = table::key(table::ADOPTER, &[dependent.as_bytes()]);
    let rows = prefixed(view, &prefix, ADOPTERS_MAX)?;
    rows.iter().map(|(key, _)| Ok(kid_of(key)?)).collect()
}

/// Returns the keys that a subject has adopted. The cost grows with the subject's conversations.
pub fn dependents(view: &dyn StateView, adopter: &Kid) -> Result<Vec<Kid>, Fault> {
    let mut after = None;
    let mut found = Vec::new();
    loop {
        let page = children(view, adopter, after.as_ref())?;
        found.extend(
            page.iter()
                .filter(|(_, is_adopted)| *is_adopted)
                .map(|(kid, _)| *kid),
        );
        if page.len() < PAGE {
            return Ok(found);
        }
        after = page.last().map(|(kid, _)| *kid);
    }
}

/// Returns a page of the keys whose parent is `parent`, starting after `after`. Only an empty page is the
/// last. The flag marks a dependent, which has another parent.
pub fn children(view: &dyn StateView, parent: &Kid, after: Option<&Kid>) -> Result<Vec<(Kid, bool)>, Fault> {
    let prefix = children_prefix(parent);
    let from = after.map_or_else(
        || prefix.clone(),
        |kid| [&child_key(parent, kid)[..], &[0]].concat(),
    );
    let rows = range(view, &from, &table::after_prefix(&prefix), false, PAGE)?;
    rows.iter()
        .map(|(key, value)| Ok((kid_of(key)?, value == ADOPTED)))
        .collect()
}

/// Whether an adopter lists a dependent.
pub(in crate::control) fn is_listed(
    view: &dyn StateView,
    adopter: &Kid,
    dependent: &Kid,
) -> Result<bool, Fault> {
    Ok(view
        .get(&child_key(adopter, dependent))?
        .is_some_and(|value| value == ADOPTED))
}
