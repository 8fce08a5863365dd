//! Distances between locations, and the bound that the speed of light puts on the distance for a round-trip
//! time.
//!
//! `apply` never calls this module: it uses floating point and is only for readers of reports.

use std::fmt;

/// Thousandths of a degree per degree. One thousandth is at most about 111 metres.
const UNITS_PER_DEGREE: i32 = 1_000;
/// The Earth's mean radius.
const RADIUS_KM: f64 = 6_371.0;
/// The Earth is not a sphere: a surface distance is never less than this fraction of the distance on the
/// sphere.
const SPHERE_FACTOR: f64 = 0.99;
/// The distance in millimetres that light in a vacuum covers out and back in one microsecond: half of
/// 299.792458 metres, rounded up.
const LIGHT_MM: u64 = 149_897;
const MM_IN_KM: u64 = 1_000_000;

/// A location: latitude and longitude in degrees (WGS 84), with three decimals each, as in `50.110,8.682`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Coordinates {
    latitude: i32,
    longitude: i32,
}

/// The error for text that is not valid coordinates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be latitude and longitude in degrees with three decimals each, for example 50.110,8.682")]
pub struct CoordinatesError;

impl Coordinates {
    /// Parses coordinates in their canonical encoding.
    pub fn parse(text: &str) -> Result<Self, CoordinatesError> {
        let (latitude, longitude) = text.split_once(',').ok_or(CoordinatesError)?;
        let coordinates = Self {
            latitude: degrees(latitude, 90)?,
            longitude: degrees(longitude, 180)?,
        };
        if coordinates.to_string() == text {
            Ok(coordinates)
        } else {
            Err(CoordinatesError)
        }
    }

    /// Returns a lower bound on the surface distance to another location, in kilometres.
    pub fn apart_km(self, other: Self) -> u64 {
        let radians = |parts: i32| (f64::from(parts) / f64::from(UNITS_PER_DEGREE)).to_radians();
        let half = |from: i32, to: i32| (radians(from - to) / 2.0).sin().powi(2);
        let cos_product = radians(self.latitude).cos() * radians(other.latitude).cos();
        let haversine =
            half(self.latitude, other.latitude) + cos_product * half(self.longitude, other.longitude);
        let angle = 2.0 * haversine.sqrt().min(1.0).asin();
        (angle * RADIUS_KM * SPHERE_FACTOR) as u64
    }
}

/// Parses degrees into thousandths of a degree. Non-canonical encodings are not rejected here.
fn degrees(text: &str, max: i32) -> Result<i32, CoordinatesError> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    let (whole, parts) = digits.split_once('.').ok_or(CoordinatesError)?;
    let number = |digits: &str| digits.parse::<i16>().map_err(|_| CoordinatesError);
    let degrees = i32::from(number(whole)?) * UNITS_PER_DEGREE + i32::from(number(parts)?);
    if (0..=max * UNITS_PER_DEGREE).contains(&degrees) {
        Ok(sign * degrees)
    } else {
        Err(CoordinatesError)
    }
}

impl fmt::Display for Coordinates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let degrees = |parts: i32| {
            let sign = if parts < 0 { "-" } else { "" };
            let whole = parts.abs() / UNITS_PER_DEGREE;
            let parts = parts.abs() % UNITS_PER_DEGREE;
            format!("{sign}{whole}.{parts:03}")
        };
        write!(f, "{},{}", degrees(self.latitude), degrees(self.longitude))
    }
}

/// Returns the maximum distance in kilometres from which a response can arrive within this round-trip time.
pub fn reach_km(round_trip_us: u64) -> u64 {
    round_trip_us.saturating_mul(LIGHT_MM).div_ceil(MM_IN_KM)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Coordinates {
        Coordinates::parse(text).unwrap()
    }

    #[test]
    fn distances_are_close_lower_bounds() {
        let frankfurt = at("50.110,8.682");
        for (city, there, on_the_map) in [
            ("Frankfurt", "50.110,8.682", 0),
            ("Zürich", "47.377,8.541", 304),
            ("London", "51.507,-0.128", 638),
            ("Dublin", "53.350,-6.260", 1_088),
            ("Ashburn", "39.044,-77.487", 6_549),
            ("Réunion", "-20.882,55.450", 9_132),
        ] {
            let apart = frankfurt.apart_km(at(there));
            assert_eq!(apart, at(there).apart_km(frankfurt), "{city}");
            assert!(
                apart <= on_the_map && apart * 100 >= on_the_map * 98,
                "{city}: {apart}"
            );
        }
        // Across the date line, and from pole to pole.
        assert_eq!(at("0.000,179.999").apart_km(at("0.000,-179.999")), 0);
        assert_eq!(at("90.000,0.000").apart_km(at("-90.000,0.000")), 19_814);
    }

    #[test]
    fn reach_is_bounded_by_the_speed_of_light() {
        for (round_trip_us, km) in [(0, 0), (1, 1), (300, 45), (1_000, 150), (43_000, 6_446)] {
            assert_eq!(reach_km(round_trip_us), km, "{round_trip_us}");
        }
        // The largest input does not overflow.
        assert!(reach_km(u64::MAX) > 1 << 40);
    }

    #[test]
    fn only_canonical_coordinates_parse() {
        for valid in [
            "0.000,0.000",
            "-0.001,180.000",
            "90.000,-180.000",
            "5.050,-77.487",
        ] {
            assert_eq!(at(valid).to_string(), valid);
        }
        for bad in [
            "",
            ",",
            "50.110",
            "50.110,",
            "50.11,8.682",
            "50.110,8.6820",
            "50.110, 8.682",
            "+50.110,8.682",
            "050.110,8.682",
            "-0.000,8.682",
            "--1.000,8.682",
            "50.-10,8.682",
            "90.001,8.682",
            "50.110,180.001",
            "50.110,8.682,1.000",
            "99999.000,8.682",
            "50,8",
        ] {
            assert_eq!(Coordinates::parse(bad), Err(CoordinatesError), "{bad:?}");
        }
    }
}
