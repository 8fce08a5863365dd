//! The countries of Amazon's regions, for checking a bucket against its declared site. `apply` does not use
//! this table, so any release may add rows.

use super::Country;

const REGIONS: &[(&str, &str)] = &[
    ("af-south-1", "za"),
    ("ap-east-1", "hk"),
    ("ap-east-2", "tw"),
    ("ap-northeast-1", "jp"),
    ("ap-northeast-2", "kr"),
    ("ap-northeast-3", "jp"),
    ("ap-south-1", "in"),
    ("ap-south-2", "in"),
    ("ap-southeast-1", "sg"),
    ("ap-southeast-2", "au"),
    ("ap-southeast-3", "id"),
    ("ap-southeast-4", "au"),
    ("ap-southeast-5", "my"),
    ("ap-southeast-6", "nz"),
    ("ap-southeast-7", "th"),
    ("ca-central-1", "ca"),
    ("ca-west-1", "ca"),
    ("cn-north-1", "cn"),
    ("cn-northwest-1", "cn"),
    ("eu-central-1", "de"),
    ("eu-central-2", "ch"),
    ("eu-north-1", "se"),
    ("eu-south-1", "it"),
    ("eu-south-2", "es"),
    ("eu-west-1", "ie"),
    ("eu-west-2", "gb"),
    ("eu-west-3", "fr"),
    ("eusc-de-east-1", "de"),
    ("il-central-1", "il"),
    ("me-central-1", "ae"),
    ("me-south-1", "bh"),
    ("mx-central-1", "mx"),
    ("sa-east-1", "br"),
    ("us-east-1", "us"),
    ("us-east-2", "us"),
    ("us-gov-east-1", "us"),
    ("us-gov-west-1", "us"),
    ("us-west-1", "us"),
    ("us-west-2", "us"),
];

/// Returns the country of an AWS region, if the region is known.
pub fn aws_region_country(region: &str) -> Option<Country> {
    let (_, country) = REGIONS
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(region))?;
    Country::from_lower_case(country)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_aws_region_has_a_valid_country() {
        for (region, _) in REGIONS {
            assert!(aws_region_country(region).is_some(), "{region}");
        }
    }
}
