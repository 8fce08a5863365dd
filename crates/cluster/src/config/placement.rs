//! Applies the placement policy to the node's own configuration, to joining nodes and to peers.

use eunoe_core::placement::{Policy, Refusal, Site, end};

use crate::config::Config;
use crate::env;
use crate::identity::site::allowed;

/// Sinks that a node runs without once their legal basis expires. Otherwise the expiry date would stop all
/// nodes simultaneously.
const OPTIONAL_SINKS: [&str; 2] = ["backup.site", "telemetry.otlp_site"];

/// A site in the configuration that the placement policy forbids.
#[derive(Debug, thiserror::Error)]
#[error("{field}: {refusal}")]
pub struct PlacementViolation {
    /// The configuration field that holds the site.
    field: String,
    /// The rule that forbids it.
    refusal: Box<Refusal>,
}

/// Checks the configuration against its own policy: this node's site, the sites of all its sinks and, if it
/// bootstraps a cluster, the sites of all members.
///
/// # Errors
///
/// The first forbidden site, and the rule.
pub fn check_config(config: &Config) -> Result<(), PlacementViolation> {
    check_node(config.placement, config)?;
    let others = config.members.iter().enumerate();
    let mut others = others.filter(|_| !config.join);
    others.try_for_each(|(index, member)| {
        let field = format!("members[{index}].site");
        check_site(config.placement, field, &member.site)
    })
}

/// Checks that `policy` allows this node's site and the sites of its backups, its vault's key server and its
/// telemetry collector. A backup or telemetry site whose legal basis has expired does not stop the node,
/// which just stops sending to it.
///
/// # Errors
///
/// The first forbidden site, and the rule.
pub fn check_node(policy: Policy, config: &Config) -> Result<(), PlacementViolation> {
    let mut fatal = violations(policy, config).filter(|violation| !violation.is_expired_optional_sink());
    fatal.next().map_or(Ok(()), Err)
}

/// The sinks that this node has stopped sending to because their legal basis has expired.
pub fn expired_sinks(policy: Policy, config: &Config) -> impl Iterator<Item = PlacementViolation> {
    violations(policy, config).filter(PlacementViolation::is_expired_optional_sink)
}

/// The seconds for which `policy` still allows this node's site and each sink's site, with the configuration
/// field of each. Includes only sites with a known expiry, and yields 0 once it has passed.
pub fn seconds_left(policy: Policy, config: &Config) -> impl Iterator<Item = (&'static str, u64)> {
    let now = env::now();
    configured_sites(config).filter_map(move |(field, site)| {
        let end = u64::from(end(policy, site, now.day())?.0) * 24 * 3_600;
        Some((field, end.saturating_sub(now.0 / 1_000)))
    })
}

/// The sites of this node and of all its sinks, each with its configuration field.
fn configured_sites(config: &Config) -> impl Iterator<Item = (&'static str, &Site)> {
    std::iter::once(("site", &config.site)).chain(config.sinks())
}

fn violations(policy: Policy, config: &Config) -> impl Iterator<Item = PlacementViolation> {
    configured_sites(config).filter_map(move |(field, site)| check_site(policy, field.to_owned(), site).err())
}

impl PlacementViolation {
    fn is_expired_optional_sink(&self) -> bool {
        OPTIONAL_SINKS.contains(&&*self.field) && self.refusal.rule.is_end()
    }
}

fn check_site(policy: Policy, field: String, site: &Site) -> Result<(), PlacementViolation> {
    allowed(policy, site).map_err(|refusal| PlacementViolation {
        field,
        refusal: refusal.into(),
    })
}
