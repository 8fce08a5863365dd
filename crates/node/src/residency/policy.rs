//! Applies the placement policy to the node's own configuration, to joining nodes and to peers.

use eunoe_core::placement::{Policy, Refusal, Site, end, verdict};

use crate::config::Config;
use crate::env;

/// Sinks that a node runs without once their legal basis expires. Otherwise the expiry date would stop all
/// nodes simultaneously.
const SPARED: [&str; 2] = ["backup.site", "telemetry.otlp_site"];

/// Checks that `policy` allows `site` today.
///
/// # Errors
///
/// The rule that forbids the site.
pub fn allowed(policy: Policy, site: &Site) -> Result<(), Refusal> {
    verdict(policy, site, env::now().day())
}

/// A site in the configuration that the placement policy forbids.
#[derive(Debug, thiserror::Error)]
#[error("{field}: {refusal}")]
pub struct Misplaced {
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
pub fn of_config(config: &Config) -> Result<(), Misplaced> {
    of_node(config.placement, config)?;
    let others = config.members.iter().enumerate();
    let mut others = others.filter(|_| !config.join);
    others.try_for_each(|(index, member)| {
        let field = format!("members[{index}].site");
        judge(config.placement, field, &member.site)
    })
}

/// Checks that `policy` allows this node's site and the sites of its backups, its vault's key server and its
/// telemetry collector. A backup or telemetry site whose legal basis has expired does not stop the node,
/// which just stops sending to it.
///
/// # Errors
///
/// The first forbidden site, and the rule.
pub fn of_node(policy: Policy, config: &Config) -> Result<(), Misplaced> {
    let mut stopping = refused(policy, config).filter(|refused| !refused.is_spared());
    stopping.next().map_or(Ok(()), Err)
}

/// The sinks that this node has stopped sending to because their legal basis has expired.
pub fn given_up(policy: Policy, config: &Config) -> impl Iterator<Item = Misplaced> {
    refused(policy, config).filter(Misplaced::is_spared)
}

/// The seconds for which `policy` still allows this node's site and each sink's site, with the configuration
/// field of each. Includes only sites with a known expiry, and yields 0 once it has passed.
pub fn seconds_left(policy: Policy, config: &Config) -> impl Iterator<Item = (&'static str, u64)> {
    let now = env::now();
    places(config).filter_map(move |(field, site)| {
        let end = u64::from(end(policy, site, now.day())?.0) * 24 * 3_600;
        Some((field, end.saturating_sub(now.0 / 1_000)))
    })
}

/// The sites of this node and of all its sinks, each with its configuration field.
fn places(config: &Config) -> impl Iterator<Item = (&'static str, &Site)> {
    std::iter::once(("site", &config.site)).chain(config.sinks())
}

fn refused(policy: Policy, config: &Config) -> impl Iterator<Item = Misplaced> {
    places(config).filter_map(move |(field, site)| judge(policy, field.to_owned(), site).err())
}

impl Misplaced {
    fn is_spared(&self) -> bool {
        SPARED.contains(&&*self.field) && self.refusal.rule.is_end()
    }
}

fn judge(policy: Policy, field: String, site: &Site) -> Result<(), Misplaced> {
    allowed(policy, site).map_err(|refusal| Misplaced {
        field,
        refusal: refusal.into(),
    })
}
