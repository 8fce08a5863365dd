//! Well-known cloud region names and their countries. A site must not name a region in another country.
//!
//! This catches mistakes, not lies. The names are those of AWS, Google, Microsoft, Oracle, IBM and Exoscale.
//! A site with any other name is checked only by its country code.

use super::{Country, Site};

/// The regions that `apply` checks. Replicas on different releases must reply identically, so rows must not
/// be added or changed. Add new ones to [`MORE`].
const REGIONS: &[(&str, &str)] = &[
    ("at-vie-1", "at"),
    ("austriaeast", "at"),
    ("ch-dk-2", "ch"),
    ("ch-gva-2", "ch"),
    ("de-fra-1", "de"),
    ("eu-central-1", "de"),
    ("eu-central-2", "ch"),
    ("eu-de", "de"),
    ("eu-es", "es"),
    ("eu-frankfurt-1", "de"),
    ("eu-gb", "gb"),
    ("eu-jovanovac-1", "rs"),
    ("eu-north-1", "se"),
    ("eu-south-1", "it"),
    ("eu-south-2", "es"),
    ("eu-west-1", "ie"),
    ("eu-west-2", "gb"),
    ("eu-west-3", "fr"),
    ("eu-zurich-1", "ch"),
    ("europe-central2", "pl"),
    ("europe-north1", "fi"),
    ("europe-north2", "se"),
    ("europe-southwest1", "es"),
    ("europe-west1", "be"),
    ("europe-west10", "de"),
    ("europe-west12", "it"),
    ("europe-west2", "gb"),
    ("europe-west3", "de"),
    ("europe-west4", "nl"),
    ("europe-west6", "ch"),
    ("europe-west8", "it"),
    ("europe-west9", "fr"),
    ("eusc-de-east-1", "de"),
    ("francecentral", "fr"),
    ("germanywestcentral", "de"),
    ("italynorth", "it"),
    ("northeurope", "ie"),
    ("norwayeast", "no"),
    ("norwaywest", "no"),
    ("polandcentral", "pl"),
    ("spaincentral", "es"),
    ("swedencentral", "se"),
    ("switzerlandnorth", "ch"),
    ("switzerlandwest", "ch"),
    ("uk-london-1", "gb"),
    ("uksouth", "gb"),
    ("ukwest", "gb"),
    ("us-central1", "us"),
    ("us-east-1", "us"),
    ("us-east-2", "us"),
    ("us-east1", "us"),
    ("us-east4", "us"),
    ("us-west-1", "us"),
    ("us-west-2", "us"),
    ("westeurope", "nl"),
];

/// Additional regions, checked only before a proposal and during handshakes: in a node's own configuration,
/// in certificates, and for nodes that an operator adds.
const MORE: &[(&str, &str)] = &[("eu-crissier-1", "ch"), ("eu-dcc-zurich-1", "ch")];

/// Returns the country of a region in the site's name, if it differs from the site's country.
pub(super) fn elsewhere(site: &Site) -> Option<Country> {
    foreign_region(site, &[REGIONS, MORE], |rest| is_letter(rest) || is_number(rest))
}

/// Like [`elsewhere`], with only the names that `apply` knows.
pub(super) fn elsewhere_in_apply(site: &Site) -> Option<Country> {
    foreign_region(site, &[REGIONS], is_letter)
}

fn foreign_region(site: &Site, tables: &[&[(&str, &str)]], is_zone: fn(&str) -> bool) -> Option<Country> {
    let country_of = |segment: &str| {
        let (_, country) = tables.iter().copied().flatten().find(|(region, _)| {
            let rest = segment.strip_prefix(region);
            rest.is_some_and(|rest| rest.is_empty() || is_zone(rest))
        })?;
        Country::from_lower_case(country)
    };
    [site.place(), site.facility()]
        .into_iter()
        .filter_map(country_of)
        .find(|country| *country != site.country())
}

/// Whether `rest` is a lettered zone suffix: `a` (AWS) or `-a` (Google).
fn is_letter(rest: &str) -> bool {
    let letter = rest.trim_prefix('-');
    letter.len() == 1 && letter.bytes().all(|byte| byte.is_ascii_lowercase())
}

/// Whether `rest` is a numbered zone suffix: `-1` (Microsoft, IBM).
fn is_number(rest: &str) -> bool {
    let number = rest.strip_prefix('-').unwrap_or_default();
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}
