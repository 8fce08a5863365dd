//! Checks a history against a list of countries.

use super::Residency;

/// A node or a destination of data that was outside the listed countries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} was at the site {site:?}, which is in none of the listed countries")]
pub struct Elsewhere {
    /// The node, as in `node 3`, or the kind of the destination.
    pub what: String,
    /// Its site.
    pub site: String,
}

impl Residency {
    /// Checks that every node and every destination of data that the log ever recorded, also a removed node, has its site
    /// in one of `countries`. Those are ISO 3166-1 alpha-2 codes in either case.
    pub fn require_countries(&self, countries: &[String]) -> Result<(), Elsewhere> {
        let is_listed = |site: &str| {
            let country = site.split('/').next().unwrap_or_default();
            countries
                .iter()
                .any(|listed| listed.eq_ignore_ascii_case(country))
        };
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(id, node)| (format!("node {id}"), &node.site));
        let sinks = self.sinks.iter();
        let sinks = sinks.map(|sink| (format!("the destination {:?}", sink.kind), &sink.site));
        match nodes.chain(sinks).find(|(_, site)| !is_listed(site)) {
            Some((what, site)) => Err(Elsewhere {
                what,
                site: site.clone(),
            }),
            None => Ok(()),
        }
    }
}
