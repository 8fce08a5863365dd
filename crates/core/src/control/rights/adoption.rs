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
    let prefix = children_prefix(adopter);
    let (mut from, to, mut found) = (prefix.clone(), table::after_prefix(&prefix), Vec::new());
    loop {
        let rows = range(view, (&from, &to), false, PAGE)?;
        for (key, _) in rows.iter().filter(|(_, value)| value == ADOPTED) {
            found.push(kid_of(key)?);
        }
        match rows.last() {
            Some((last, _)) if rows.len() == PAGE => from = [&last[..], &[0]].concat(),
            Some(_) | None => return Ok(found),
        }
    }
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
