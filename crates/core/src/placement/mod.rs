//! Where a node may be located: countries, sites and placement policies. All functions are pure and take the
//! day as an argument.
//!
//! A site is allowed based on its country code and the table in `country.rs`, never on the name of a region.
//! This checks only the *claimed* location, not whether the node is really there.

mod adequacy;
mod aws;
mod countries;
mod country;
mod date;
mod policy;
mod region;
mod site;

pub use adequacy::Adequacy;
pub use aws::aws_region_country;
pub use countries::Countries;
pub use country::Country;
pub use date::Date;
pub(crate) use policy::allows_in_apply;
pub use policy::{Policy, Refusal, Rule, end, is_covered, verdict};
pub use site::{SITE_BYTES_MAX, Site, SiteError};
