//! The countries to which a placement policy is limited.

use std::fmt;

use super::Country;

/// A set of countries in which Union or EEA law applies without a known end. It is never empty.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Countries {
    /// One bit for each of [`Country::in_eea`], in that order. The bits are never stored.
    bits: u64,
}

fn bit(country: Country) -> Option<u64> {
    let position = Country::in_eea().position(|known| known == country)?;
    1_u64.checked_shl(u32::try_from(position).ok()?)
}

impl Countries {
    /// Parses codes that are separated by commas, in any order and either case, such as `de, at`.
    pub(super) fn parse(list: &str) -> Option<Self> {
        let mut bits = 0;
        for code in list.split(',') {
            bits |= bit(Country::from_lower_case(&code.trim().to_ascii_lowercase())?)?;
        }
        Some(Self { bits })
    }

    pub(super) fn contains(self, country: Country) -> bool {
        bit(country).is_some_and(|bit| self.bits & bit != 0)
    }
}

/// Writes the upper-case codes in alphabetical order, such as `AT,DE`.
impl fmt::Display for Countries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed = Country::in_eea().filter(|country| self.contains(*country));
        let mut codes = Vec::from_iter(listed.map(Country::code));
        codes.sort_unstable();
        f.write_str(&codes.join(","))
    }
}

impl fmt::Debug for Countries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Countries({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_country_of_the_eea_can_be_listed_and_no_other() {
        for country in Country::in_eea() {
            let alone = Countries::parse(country.code()).unwrap();
            assert_eq!(alone.to_string(), country.code());
        }
        assert_eq!(Countries::parse("de, AT,el,de").unwrap().to_string(), "AT,DE,GR");
        for wrong in ["", "de,", "de at", "ch", "gb", "gl", "eu", "deu"] {
            assert_eq!(Countries::parse(wrong), None, "{wrong}");
        }
    }
}
