//! English names of countries. They only word a report: the cluster decides which transfers are permitted.

/// Where Union or EEA law applies, by ISO 3166-1 alpha-2 code or the Union's alternative code.
const EEA: &str = "\
    AT Austria, AX Åland Islands, BE Belgium, BG Bulgaria, CY Cyprus, CZ Czechia, DE Germany, DK Denmark, \
    EE Estonia, EL Greece, ES Spain, FI Finland, FR France, GF French Guiana, GP Guadeloupe, GR Greece, \
    HR Croatia, HU Hungary, IE Ireland, IS Iceland, IT Italy, LI Liechtenstein, LT Lithuania, \
    LU Luxembourg, LV Latvia, MF Saint Martin, MQ Martinique, MT Malta, NL Netherlands, NO Norway, \
    PL Poland, PT Portugal, RE Réunion, RO Romania, SE Sweden, SI Slovenia, SK Slovakia, YT Mayotte";

/// Common third countries. Others are shown by their code.
const THIRD: &str = "\
    AD Andorra, AE United Arab Emirates, AL Albania, AR Argentina, AU Australia, \
    BA Bosnia and Herzegovina, BR Brazil, CA Canada, CH Switzerland, CN China, CO Colombia, EG Egypt, \
    FO Faroe Islands, GB United Kingdom, GG Guernsey, HK Hong Kong, ID Indonesia, IL Israel, \
    IM Isle of Man, IN India, JE Jersey, JP Japan, KR South Korea, MA Morocco, MD Moldova, ME Montenegro, \
    MK North Macedonia, MX Mexico, MY Malaysia, NZ New Zealand, PH Philippines, RS Serbia, RU Russia, \
    SG Singapore, TN Tunisia, TR Türkiye, TW Taiwan, UA Ukraine, UK United Kingdom, US United States, \
    UY Uruguay, VN Vietnam, ZA South Africa";

fn find(table: &'static str, code: &str) -> Option<&'static str> {
    let mut entries = table.split(", ").filter_map(|entry| entry.split_once(' '));
    let found = entries.find(|(known, _)| known.eq_ignore_ascii_case(code));
    found.map(|(_, name)| name)
}

/// Returns whether the country is in the European Economic Area.
pub fn is_in_eea(code: &str) -> bool {
    find(EEA, code).is_some()
}

/// Returns the lower-case codes that a placement policy such as `ONLY(DE,AT)` lists, if it is of that kind.
pub fn listed_countries(policy: &str) -> Option<Vec<String>> {
    let list = policy.strip_prefix("ONLY(")?.strip_suffix(')')?;
    Some(
        list.split(',')
            .map(|code| code.trim().to_ascii_lowercase())
            .collect(),
    )
}

/// Formats a code as "Germany (DE)".
pub fn name(code: &str) -> String {
    let upper = code.to_ascii_uppercase();
    match find(EEA, code).or_else(|| find(THIRD, code)) {
        Some(name) => format!("{name} ({upper})"),
        None if code.is_empty() => "not declared".to_owned(),
        None => format!("country code {upper}"),
    }
}

/// Names the country of a site such as `de/fra/fra1`.
pub fn of_site(site: &str) -> String {
    name(site.split('/').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_named_in_either_case_and_an_unknown_one_is_kept() {
        assert_eq!(name("de"), "Germany (DE)");
        assert_eq!(name("US"), "United States (US)");
        assert_eq!(name("tv"), "country code TV");
        assert_eq!(name(""), "not declared");
        assert!(is_in_eea("no") && !is_in_eea("CH") && !is_in_eea(""));
    }
}
