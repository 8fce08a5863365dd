//! Placement policies: which sites a cluster allows.

use std::fmt;

use eunoe_types::{Day, DecodeError, Decoder, Encoder};

use super::country::{Area, Span};
use super::{Adequacy, Countries, Country, Date, Site, region};
use crate::encoding::Field;

/// Where the nodes of a cluster may be located. Fixed at genesis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Policy {
    /// Wherever Union law applies as in a member state: the 27 members, their outermost regions and Åland.
    /// Overseas countries and territories are excluded.
    #[default]
    Eu27,
    /// [`Eu27`](Self::Eu27) plus Iceland, Liechtenstein and Norway.
    Eea,
    /// [`Eea`](Self::Eea) plus the country of an adequacy decision, while that decision is valid.
    EeaAdequate(Adequacy),
    /// The listed countries, while [`Eea`](Self::Eea) allows them. Releases before cluster version 18 cannot read it.
    Only(Countries),
}

impl Field<'_> for Policy {
    fn put(&self, e: &mut Encoder) {
        match *self {
            Self::Eu27 => drop(e.u8(1)),
            Self::Eea => drop(e.u8(2)),
            Self::EeaAdequate(decision) => drop(e.u8(3).text(decision.number())),
            Self::Only(countries) => drop(e.u8(4).text(&countries.to_string())),
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            1 => Ok(Self::Eu27),
            2 => Ok(Self::Eea),
            3 => {
                let decision = Adequacy::from_number(d.text()?);
                decision.map(Self::EeaAdequate).ok_or(DecodeError::Range)
            }
            4 => {
                let list = d.text()?;
                let countries = Countries::parse(list).filter(|it| it.to_string() == list);
                countries.map(Self::Only).ok_or(DecodeError::Range)
            }
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

impl Policy {
    /// Parses a policy from its `Display` form.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "EU27" => Some(Self::Eu27),
            "EEA" => Some(Self::Eea),
            _ => {
                if let Some(list) = name.strip_prefix("ONLY(") {
                    return Countries::parse(list.strip_suffix(')')?).map(Self::Only);
                }
                let number = name.strip_prefix("EEA+ADEQUATE(")?.strip_suffix(')')?;
                Adequacy::from_number(number).map(Self::EeaAdequate)
            }
        }
    }

    fn includes(self, area: Area) -> bool {
        match area {
            Area::Union => true,
            Area::Efta => self != Self::Eu27,
        }
    }

    /// Returns the adequacy decision by which this policy allows a country.
    fn decision_on(self, country: Country) -> Option<Adequacy> {
        match self {
            Self::EeaAdequate(decision) if decision.applies_to(country) => Some(decision),
            Self::EeaAdequate(_) | Self::Eu27 | Self::Eea | Self::Only(_) => None,
        }
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Eu27 => f.write_str("EU27"),
            Self::Eea => f.write_str("EEA"),
            Self::EeaAdequate(decision) => write!(f, "EEA+ADEQUATE({decision})"),
            Self::Only(countries) => write!(f, "ONLY({countries})"),
        }
    }
}

/// The rule that a site violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// The policy lists other countries, or Union or EEA law, as it requires, never applied in this one.
    CountryOutside,
    /// The country is a territory of a state to which that state's law does not extend.
    TerritoryOutside {
        /// The state.
        of: Country,
    },
    /// Union or EEA law applies there only from a later date.
    NotYet {
        /// The first day.
        from: Date,
    },
    /// Union or EEA law has ceased to apply there.
    NoLonger {
        /// The first day on which it does not apply.
        since: Date,
    },
    /// The policy's adequacy decision is valid only from a later date.
    AdequacyNotYet {
        /// The first day.
        from: Date,
    },
    /// The policy's adequacy decision expired or was annulled.
    AdequacyEnded {
        /// The first day on which it is invalid.
        since: Date,
    },
    /// The policy's adequacy decision covers only some recipients, and a site does not show who the recipient
    /// is.
    AdequacyPartial,
    /// The place or facility has the name of a cloud region in another country.
    RegionElsewhere {
        /// The country of that region.
        country: Country,
    },
}

impl Rule {
    /// Returns the rule's stable name.
    pub fn id(self) -> &'static str {
        match self {
            Self::CountryOutside => "COUNTRY_OUTSIDE",
            Self::TerritoryOutside { .. } => "TERRITORY_OUTSIDE",
            Self::NotYet { .. } => "NOT_YET",
            Self::NoLonger { .. } => "NO_LONGER",
            Self::AdequacyNotYet { .. } => "ADEQUACY_NOT_YET",
            Self::AdequacyEnded { .. } => "ADEQUACY_OVER",
            Self::AdequacyPartial => "ADEQUACY_PARTIAL",
            Self::RegionElsewhere { .. } => "REGION_ELSEWHERE",
        }
    }

    /// Returns the text that ends a refusal, if a site in an allowed country can violate the rule.
    fn advice(self) -> &'static str {
        if matches!(self, Self::RegionElsewhere { .. }) {
            "; if your provider uses that name for another location, name the place and the facility after \
             the city instead, as in de/ber/ber1"
        } else {
            ""
        }
    }

    /// Whether the site was allowed until a date that has passed.
    pub fn is_end(self) -> bool {
        matches!(self, Self::NoLonger { .. } | Self::AdequacyEnded { .. })
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CountryOutside => write!(f, "the country is outside the permitted area"),
            Self::TerritoryOutside { of } => {
                write!(f, "it is a territory of {of} outside the permitted area")
            }
            Self::NotYet { from } => write!(f, "the country is in the permitted area only from {from}"),
            Self::NoLonger { since } => {
                write!(f, "the country has been outside the permitted area since {since}")
            }
            Self::AdequacyNotYet { from } => write!(f, "the adequacy decision is valid only from {from}"),
            Self::AdequacyEnded { since } => {
                write!(f, "the adequacy decision has been invalid since {since}")
            }
            Self::AdequacyPartial => {
                write!(
                    f,
                    "the adequacy decision covers only some recipients, not the whole country"
                )
            }
            Self::RegionElsewhere { country } => write!(f, "the cloud region in its name is in {country}"),
        }
    }
}

/// Why a policy does not allow a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "site {site} (country {country}) is not allowed by placement policy {policy}: {rule} (rule {id}){advice}",
    country = .site.country(),
    id = .rule.id(),
    advice = .rule.advice()
)]
pub struct Refusal {
    /// The policy.
    pub policy: Policy,
    /// The site.
    pub site: Site,
    /// The violated rule.
    pub rule: Rule,
}

/// Checks that `policy` allows `site` on `day` (UTC).
///
/// # Errors
///
/// The first violated rule. The country is checked before the region name.
pub fn verdict(policy: Policy, site: &Site, day: Day) -> Result<(), Refusal> {
    let elsewhere = region::elsewhere(site);
    check(policy, site, day, elsewhere).map_err(|rule| Refusal {
        policy,
        site: *site,
        rule,
    })
}

/// Like [`verdict`], but for `apply`, which knows fewer region names.
pub(crate) fn allows_in_apply(policy: Policy, site: &Site, day: Day) -> bool {
    check(policy, site, day, region::elsewhere_in_apply(site)).is_ok()
}

/// Returns the first rule that a site violates. `elsewhere` is the country of a foreign region in its name,
/// if any.
fn check(policy: Policy, site: &Site, day: Day, elsewhere: Option<Country>) -> Result<(), Rule> {
    check_country(policy, site.country(), day)?;
    elsewhere.map_or(Ok(()), |country| Err(Rule::RegionElsewhere { country }))
}

/// Returns the first day, from `day` (UTC) on, on which `policy` does not allow `site`, based on the known
/// end dates of laws and decisions. That is `day` itself if the site is not allowed then.
pub fn end(policy: Policy, site: &Site, day: Day) -> Option<Day> {
    let country = site.country();
    let by_law = country.spans().filter_map(|span| span.until);
    let by_decision = policy.decision_on(country).and_then(Adequacy::valid_until);
    let later = by_law.chain(by_decision).map(Date::day).filter(|end| *end > day);
    let is_end = |day: &Day| verdict(policy, site, *day).is_err();
    later.chain([day]).filter(is_end).min()
}

/// Whether personal data may be transferred to a country on `day` (UTC) without further safeguards: EEA law
/// applies there, or an adequacy decision covers all recipients.
pub fn is_covered(country: Country, day: Day) -> bool {
    let mut decisions = Adequacy::all().filter(|decision| decision.applies_to(country));
    check_law(Policy::Eea, country, day).is_ok()
        || decisions.any(|decision| check_decision(decision, day).is_ok())
}

fn check_country(policy: Policy, country: Country, day: Day) -> Result<(), Rule> {
    if matches!(policy, Policy::Only(listed) if !listed.contains(country)) {
        return Err(Rule::CountryOutside);
    }
    let by_law = check_law(policy, country, day);
    match policy.decision_on(country) {
        Some(decision) if by_law.is_err() => check_decision(decision, day),
        Some(_) | None => by_law,
    }
}

fn check_law(policy: Policy, country: Country, day: Day) -> Result<(), Rule> {
    let Some(Span { from, until, .. }) = country.spans().find(|span| policy.includes(span.area)) else {
        return Err(match country.territory_of() {
            Some(of) => Rule::TerritoryOutside { of },
            None => Rule::CountryOutside,
        });
    };
    match (from, until) {
        (Some(from), _) if day < from.day() => Err(Rule::NotYet { from }),
        (_, Some(since)) if day >= since.day() => Err(Rule::NoLonger { since }),
        (_, _) => Ok(()),
    }
}

fn check_decision(decision: Adequacy, day: Day) -> Result<(), Rule> {
    match (decision.valid_from(), decision.valid_until()) {
        (from, _) if day < from.day() => Err(Rule::AdequacyNotYet { from }),
        (_, Some(since)) if day >= since.day() => Err(Rule::AdequacyEnded { since }),
        _ if !decision.covers_all_recipients() => Err(Rule::AdequacyPartial),
        _ => Ok(()),
    }
}
