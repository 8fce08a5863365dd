//! Whether the placement policy allows a site.

use eunoe_core::placement::{Policy, Refusal, Site, verdict};

use crate::env;

/// Checks that `policy` allows `site` today.
///
/// # Errors
///
/// The rule that forbids the site.
pub fn allowed(policy: Policy, site: &Site) -> Result<(), Refusal> {
    verdict(policy, site, env::now().day())
}
