//! The placement policy as a node applies it: to its own configuration, to nodes to be admitted, to peers.

use eunoe_core::placement::{Policy, Refusal, Site, end, verdict};

use crate::config::Config;
use crate::env;

/// Places that a node does without when a date ends what allowed them: else the date would end all nodes at once.
const SPARED: [&str; 2] = ["backup.site", "telemetry.otlp_site"];

/// Whether `policy` allows `site` today.
///
/// # Errors
///
/// The rule that does not.
pub fn allowed(policy: Policy, site: &Site) -> Result<(), Refusal> {
    verdict(policy, site, env::now().day())
}

/// Why a configuration must not be run.
#[derive(Debug, thiserror::Error)]
#[error("{field}: {refusal}")]
pub struct Misplaced {
    /// The field of the configuration with the site.
    field: String,
    /// What stops it.
    refusal: Box<Refusal>,
}

/// Whether the configuration's own policy allows this node's site, those of everything that it sends something to and, if it
/// founds a cluster, all members'.
///
/// # Errors
///
/// The first site that is not allowed, and the rule.
pub fn of_config(config: &Config) -> Result<(), Misplaced> {
    of_node(config.placement, config)?;
    let others = config.members.iter().enumerate();
    let mut others = others.filter(|_| !config.join);
    others.try_for_each(|(index, member)| {
        let field = format!("members[{index}].site");
        judge(config.placement, field, &member.site)
    })
}

/// Whether `policy` allows this node's site, and those of its backups, of the server that keeps its vault's keys and of the
/// collector of its telemetry. Backups and telemetry that were allowed until some day are no reason not to run: nothing is sent
/// there any more.
///
/// # Errors
///
/// The first site that is not allowed, and the rule.
pub fn of_node(policy: Policy, config: &Config) -> Result<(), Misplaced> {
    let mut stopping = refused(policy, config).filter(|refused| !refused.is_spared());
    stopping.next().map_or(Ok(()), Err)
}

/// Places that this node sends nothing to any more, because what allowed them has ended.
pub fn given_up(policy: Policy, config: &Config) -> impl Iterator<Item = Misplaced> {
    refused(policy, config).filter(Misplaced::is_spared)
}

/// For how many seconds `policy` still allows this node's site and each that it sends something to, with the field that names it, if
/// that has a known end; 0 if it is over.
pub fn seconds_left(policy: Policy, config: &Config) -> impl Iterator<Item = (&'static str, u64)> {
    let now = env::now();
    places(config).filter_map(move |(field, site)| {
        let end = u64::from(end(policy, site, now.day())?.0) * 24 * 3_600;
        Some((field, end.saturating_sub(now.0 / 1_000)))
    })
}

/// Where this node stands, and everything that it sends something to, with the fields that say so.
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
