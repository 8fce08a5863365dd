//! A site: `<country>/<place>/<facility>`, for example `de/fra/fra1`.

use std::fmt;

use super::Country;

/// Maximum length of a place or facility name, in bytes.
const SEGMENT_BYTES_MAX: usize = 28;
/// Maximum length of a site, in bytes.
pub const SITE_BYTES_MAX: usize = 2 + 1 + SEGMENT_BYTES_MAX + 1 + SEGMENT_BYTES_MAX;

/// The location that a node declares.
///
/// The first part is a lower-case ISO 3166-1 country code, or an alias, which is normalised to the code (`el`
/// to `gr`). Place and facility are 1 to 28 characters from `a-z`, `0-9` and `-`, and neither start nor end
/// with `-`. A site has one canonical spelling, so two sites are equal exactly when their texts are.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Site {
    country: Country,
    // Stored inline, so that a site can be part of a `Copy` identity. Zero-padded after `len`.
    text: [u8; SITE_BYTES_MAX],
    len: u8,
}

/// The reason that a string is not a valid site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.rule())]
pub enum SiteError {
    /// The string does not have three parts.
    Shape,
    /// The first part is not a country code.
    Country,
    /// The place or facility is malformed.
    Name,
}

impl SiteError {
    /// Describes the rule that was violated.
    pub fn rule(self) -> &'static str {
        match self {
            Self::Shape => "must be <country>/<place>/<facility>, for example de/fra/fra1",
            Self::Country => "must start with a country code (ISO 3166-1, lower case), not a region name",
            Self::Name => {
                "must have a place and a facility of 1 to 28 characters each from a-z, 0-9 and '-', with \
                 no leading or trailing '-'"
            }
        }
    }
}

impl Site {
    /// Parses a site.
    ///
    /// # Errors
    ///
    /// Fails if the text is not in the format described on [`Site`].
    pub fn parse(text: &str) -> Result<Self, SiteError> {
        let mut parts = text.split('/');
        let (Some(country), Some(place), Some(facility), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(SiteError::Shape);
        };
        let country = Country::from_lower_case(country).ok_or(SiteError::Country)?;
        if ![place, facility].into_iter().all(is_name) {
            return Err(SiteError::Name);
        }
        let code = country.code().to_ascii_lowercase();
        let mut site = Self {
            country,
            text: [0; SITE_BYTES_MAX],
            len: 0,
        };
        for part in [code.as_str(), "/", place, "/", facility] {
            for byte in part.bytes() {
                site.text[usize::from(site.len)] = byte;
                site.len += 1;
            }
        }
        Ok(site)
    }

    /// Returns the canonical spelling.
    pub fn as_str(&self) -> &str {
        // The bytes were copied from strings, so they are valid UTF-8.
        std::str::from_utf8(&self.text[..usize::from(self.len)]).unwrap_or_default()
    }

    /// The country.
    pub fn country(&self) -> Country {
        self.country
    }

    /// The region or city.
    pub fn place(&self) -> &str {
        self.part(1)
    }

    /// The building, hall or zone.
    pub fn facility(&self) -> &str {
        self.part(2)
    }

    fn part(&self, index: usize) -> &str {
        self.as_str().split('/').nth(index).unwrap_or_default()
    }
}

fn is_name(part: &str) -> bool {
    let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
    (1..=SEGMENT_BYTES_MAX).contains(&part.len())
        && part.bytes().all(allowed)
        && !part.starts_with('-')
        && !part.ends_with('-')
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Site({})", self.as_str())
    }
}
