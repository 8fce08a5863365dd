//! Table-driven tests of which sites are allowed on which day.

use std::assert_matches;

use eunoe_core::placement::{
    Adequacy, Country, Policy, Rule, SITE_BYTES_MAX, Site, SiteError, end, is_covered, verdict,
};
use eunoe_types::Day;

/// Test dates, as days since the Unix epoch.
const D1984: Day = Day(5_113);
const D1986: Day = Day(5_844);
const D1994: Day = Day(8_766);
const D2003: Day = Day(12_053);
const D2010: Day = Day(14_610);
const D2013_06_30: Day = Day(15_886);
const D2013_07_01: Day = Day(15_887);
const D2020_12_31: Day = Day(18_627);
const D2021: Day = Day(18_628);
const TODAY: Day = Day(20_780);

/// A site, a day, and the rules that reject it under `EU27` and `EEA`. An empty rule means that it is
/// allowed.
const CASES: &[(&str, Day, &str, &str)] = &[
    // The 27 member states.
    ("at/vie/a1", TODAY, "", ""),
    ("be/bru/a1", TODAY, "", ""),
    ("bg/sof/a1", TODAY, "", ""),
    ("cy/nic/a1", TODAY, "", ""),
    ("cz/prg/a1", TODAY, "", ""),
    ("de/fra/fra1", TODAY, "", ""),
    ("dk/cph/a1", TODAY, "", ""),
    ("ee/tll/a1", TODAY, "", ""),
    ("es/las-palmas/a1", TODAY, "", ""),
    ("fi/hel/a1", TODAY, "", ""),
    ("fr/par/a1", TODAY, "", ""),
    ("gr/ath/a1", TODAY, "", ""),
    ("hr/zag/a1", TODAY, "", ""),
    ("hu/bud/a1", TODAY, "", ""),
    ("ie/dub/a1", TODAY, "", ""),
    ("it/mil/a1", TODAY, "", ""),
    ("lt/vno/a1", TODAY, "", ""),
    ("lu/lux/a1", TODAY, "", ""),
    ("lv/rix/a1", TODAY, "", ""),
    ("mt/mla/a1", TODAY, "", ""),
    ("nl/ams/a1", TODAY, "", ""),
    ("pl/waw/a1", TODAY, "", ""),
    ("pt/funchal/a1", TODAY, "", ""),
    ("ro/buh/a1", TODAY, "", ""),
    ("se/sto/a1", TODAY, "", ""),
    ("si/lju/a1", TODAY, "", ""),
    ("sk/bts/a1", TODAY, "", ""),
    // An alias of Greece.
    ("el/ath/a1", TODAY, "", ""),
    // Parts of member states that have their own country codes.
    ("ax/mhq/a1", TODAY, "", ""),
    ("gf/cay/a1", TODAY, "", ""),
    ("gp/bt/a1", TODAY, "", ""),
    ("mf/marigot/a1", TODAY, "", ""),
    ("mq/fdf/a1", TODAY, "", ""),
    ("re/run/a1", TODAY, "", ""),
    ("yt/mam/a1", TODAY, "", ""),
    // Territories of member states that are outside the EU.
    ("aw/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("bq/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("cw/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("fo/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("nc/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("pf/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("pm/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("sx/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("tf/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("wf/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("bl/a/a1", TODAY, "NO_LONGER", "NO_LONGER"),
    ("gl/a/a1", TODAY, "NO_LONGER", "NO_LONGER"),
    // The rest of the EEA, and the parts of Norway that are outside it.
    ("is/kef/a1", TODAY, "COUNTRY_OUTSIDE", ""),
    ("li/vdz/a1", TODAY, "COUNTRY_OUTSIDE", ""),
    ("no/osl/a1", TODAY, "COUNTRY_OUTSIDE", ""),
    ("sj/lyr/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    ("bv/a/a1", TODAY, "TERRITORY_OUTSIDE", "TERRITORY_OUTSIDE"),
    // Neighbours and others.
    ("ad/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("al/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("ch/zrh/zrh1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("gg/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("im/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("je/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("mc/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("rs/beg/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("sm/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("tr/ist/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("ua/iev/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("us/iad/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("va/a/a1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    // The United Kingdom, its alias, and Gibraltar are allowed until the end of the transition period.
    ("gb/lon/a1", TODAY, "NO_LONGER", "NO_LONGER"),
    ("uk/lon/a1", TODAY, "NO_LONGER", "NO_LONGER"),
    ("gi/a/a1", TODAY, "NO_LONGER", "NO_LONGER"),
    ("gb/lon/a1", D2020_12_31, "", ""),
    ("gi/a/a1", D2020_12_31, "", ""),
    ("gb/lon/a1", D2021, "NO_LONGER", "NO_LONGER"),
    // Other dates.
    ("hr/zag/a1", D2013_06_30, "NOT_YET", "NOT_YET"),
    ("hr/zag/a1", D2013_07_01, "", ""),
    ("pl/waw/a1", D2003, "NOT_YET", "NOT_YET"),
    ("de/fra/a1", Day(0), "", ""),
    ("dk/cph/a1", Day(0), "NOT_YET", "NOT_YET"),
    ("ax/mhq/a1", D1994, "NOT_YET", "NOT_YET"),
    ("no/osl/a1", D1994, "COUNTRY_OUTSIDE", ""),
    ("li/vdz/a1", D1994, "COUNTRY_OUTSIDE", "NOT_YET"),
    ("gl/a/a1", D1984, "", ""),
    ("gl/a/a1", D1986, "NO_LONGER", "NO_LONGER"),
    ("bl/a/a1", D2010, "", ""),
    ("yt/mam/a1", D2010, "NOT_YET", "NOT_YET"),
    // Cloud regions that are in a different country from the one declared.
    (
        "de/eu-central-2/az1",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    (
        "de/fra/eu-central-2a",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    ("ie/eu-west-2/az1", TODAY, "REGION_ELSEWHERE", "REGION_ELSEWHERE"),
    (
        "be/europe-west2/europe-west2-b",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    ("de/europe-west6/a", TODAY, "REGION_ELSEWHERE", "REGION_ELSEWHERE"),
    (
        "hr/eu-jovanovac-1/a",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    ("se/norwayeast/1", TODAY, "REGION_ELSEWHERE", "REGION_ELSEWHERE"),
    (
        "se/osl/norwayeast-1",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    ("de/eu-gb-2/a", TODAY, "REGION_ELSEWHERE", "REGION_ELSEWHERE"),
    (
        "de/eu-dcc-zurich-1/a",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    (
        "fr/gva/eu-crissier-1",
        TODAY,
        "REGION_ELSEWHERE",
        "REGION_ELSEWHERE",
    ),
    ("nl/westeurope/westeurope-3", TODAY, "", ""),
    ("no/norwayeast/1", TODAY, "COUNTRY_OUTSIDE", ""),
    ("ch/eu-central-2/az1", TODAY, "COUNTRY_OUTSIDE", "COUNTRY_OUTSIDE"),
    ("de/eu-central-1/eu-central-1a", TODAY, "", ""),
    ("de/europe-west10/a", TODAY, "", ""),
    ("nl/westeurope/1", TODAY, "", ""),
];

/// A site, the adequacy decision that the policy names, a day, and the rule that rejects the site. An empty
/// rule means that it is allowed.
const BY_DECISION: &[(&str, &str, Day, &str)] = &[
    // A decision allows its own country only.
    ("ch/zrh/zrh1", "2000/518/EC", TODAY, ""),
    ("ch/eu-central-2/az1", "2000/518/EC", TODAY, ""),
    ("ch/europe-west6/a", "2000/518/EC", TODAY, ""),
    ("de/europe-west6/a", "2000/518/EC", TODAY, "REGION_ELSEWHERE"),
    ("gb/lon/lon1", "2000/518/EC", TODAY, "NO_LONGER"),
    ("li/vdz/a1", "2000/518/EC", TODAY, ""),
    ("de/fra/fra1", "2000/518/EC", TODAY, ""),
    ("no/norwayeast/1", "2000/518/EC", TODAY, ""),
    ("us/iad/iad1", "2000/518/EC", TODAY, "COUNTRY_OUTSIDE"),
    ("gb/europe-west2/europe-west2-b", "2021/1772", TODAY, ""),
    ("uk/lon/lon1", "2021/1772", TODAY, ""),
    ("gi/a/a1", "2021/1772", TODAY, "NO_LONGER"),
    ("je/a/a1", "2021/1772", TODAY, "COUNTRY_OUTSIDE"),
    ("je/a/a1", "2008/393/EC", TODAY, ""),
    ("fo/tor/a1", "2010/146/EU", TODAY, ""),
    ("gl/goh/a1", "2010/146/EU", TODAY, "NO_LONGER"),
    ("br/gru/a1", "2026/179", TODAY, ""),
    // A decision does not apply before its adoption, or after it expired or was annulled.
    ("br/gru/a1", "2026/179", Day(20_478), "ADEQUACY_NOT_YET"),
    ("gb/lon/lon1", "2021/1772", Day(18_627), ""),
    ("gb/lon/lon1", "2021/1772", Day(18_628), "ADEQUACY_NOT_YET"),
    ("gb/lon/lon1", "2021/1772", Day(18_806), ""),
    ("gb/lon/lon1", "2021/1772", Day(22_640), ""),
    ("gb/lon/lon1", "2021/1772", Day(22_641), "ADEQUACY_OVER"),
    ("us/iad/iad1", "2000/520/EC", TODAY, "ADEQUACY_OVER"),
    ("us/iad/iad1", "2016/1250", TODAY, "ADEQUACY_OVER"),
    // Some decisions cover only self-certified recipients, or those bound by a specific law.
    ("us/iad/iad1", "2023/1795", TODAY, "ADEQUACY_PARTIAL"),
    ("us/iad/iad1", "2016/1250", Day(17_897), "ADEQUACY_PARTIAL"),
    ("ca/yul/yul1", "2002/2/EC", TODAY, "ADEQUACY_PARTIAL"),
    ("jp/nrt/nrt1", "2019/419", TODAY, "ADEQUACY_PARTIAL"),
];

/// Strings that are not valid sites.
const MALFORMED: &[(&str, SiteError)] = &[
    ("", SiteError::Shape),
    ("de", SiteError::Shape),
    ("de/fra", SiteError::Shape),
    ("de/fra/fra1/a", SiteError::Shape),
    ("de/fra/fra1/", SiteError::Shape),
    ("/de/fra/fra1", SiteError::Shape),
    ("eu-central-2", SiteError::Shape),
    ("europe-west2", SiteError::Shape),
    ("eu-de-fra1", SiteError::Shape),
    ("eu-central-2/zrh/zrh1", SiteError::Country),
    ("europe-west2/lon/lon1", SiteError::Country),
    ("eu/central/2", SiteError::Country),
    ("eu/fra/fra1", SiteError::Country),
    ("ez/fra/fra1", SiteError::Country),
    ("DE/fra/fra1", SiteError::Country),
    ("De/fra/fra1", SiteError::Country),
    (" de/fra/fra1", SiteError::Country),
    ("deu/fra/fra1", SiteError::Country),
    ("d/fra/fra1", SiteError::Country),
    ("xk/prn/prn1", SiteError::Country),
    ("ic/lpa/lpa1", SiteError::Country),
    ("fx/par/par1", SiteError::Country),
    ("zz/a/a1", SiteError::Country),
    ("d\u{435}/fra/fra1", SiteError::Country),
    ("de/FRA/fra1", SiteError::Name),
    ("de/fra/Fra1", SiteError::Name),
    ("de//fra1", SiteError::Name),
    ("de/fra/", SiteError::Name),
    ("de/-fra/fra1", SiteError::Name),
    ("de/fra/fra1-", SiteError::Name),
    ("de/fr a/fra1", SiteError::Name),
    ("de/fra/fra1\n", SiteError::Name),
    ("de/k\u{f6}ln/cgn1", SiteError::Name),
    ("de/fra/aaaaaaaaaaaaaaaaaaaaaaaaaaaaa", SiteError::Name),
];

#[test]
fn every_site_gets_the_expected_result() {
    for (text, day, eu27, eea) in CASES {
        let site = Site::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        for (policy, expected) in [(Policy::Eu27, eu27), (Policy::Eea, eea)] {
            let rule = verdict(policy, &site, *day).map_or_else(|refusal| refusal.rule.id(), |()| "");
            assert_eq!(rule, *expected, "{text} under {policy} on day {}", day.0);
        }
    }
}

#[test]
fn adequacy_decision_allows_its_country_while_valid() {
    for (text, number, day, expected) in BY_DECISION {
        let policy = Policy::from_name(&format!("EEA+ADEQUATE({number})")).expect("a valid policy");
        let site = Site::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let rule = verdict(policy, &site, *day).map_or_else(|refusal| refusal.rule.id(), |()| "");
        assert_eq!(rule, *expected, "{text} under {policy} on day {}", day.0);
    }
}

#[test]
fn end_of_a_sites_eligibility_is_known_in_advance() {
    let british = Policy::from_name("EEA+ADEQUATE(2021/1772)").expect("a valid policy");
    let expiry = Day(22_641);
    for (site, policy, day, expected) in [
        ("de/fra/fra1", Policy::Eu27, TODAY, None),
        ("gb/lon/a1", Policy::Eu27, D2020_12_31, Some(D2021)),
        ("gb/lon/a1", Policy::Eu27, TODAY, Some(TODAY)),
        ("gb/lon/a1", british, TODAY, Some(expiry)),
        ("gb/lon/a1", british, Day(expiry.0 - 1), Some(expiry)),
        ("de/fra/fra1", british, TODAY, None),
        ("us/iad/a1", british, TODAY, Some(TODAY)),
    ] {
        let parsed = Site::parse(site).expect("a valid site");
        assert_eq!(end(policy, &parsed, day), expected, "{site} on day {}", day.0);
        let ended = expected.and_then(|end| verdict(policy, &parsed, end).err());
        assert_eq!(
            ended.is_some_and(|refusal| refusal.rule.is_end()),
            site.starts_with("gb")
        );
    }
}

#[test]
fn transfers_need_the_eea_or_a_full_adequacy_decision() {
    for (code, day, expected) in [
        ("de", TODAY, true),
        ("no", TODAY, true),
        ("ch", TODAY, true),
        ("gb", TODAY, true),
        // Between the end of the transition period and the adequacy decision.
        ("gb", D2021, false),
        ("jp", TODAY, false),
        ("us", TODAY, false),
        ("in", TODAY, false),
    ] {
        let country = Country::from_lower_case(code).expect("a valid country code");
        assert_eq!(is_covered(country, day), expected, "{code} on day {}", day.0);
    }
}

#[test]
fn malformed_site_is_rejected_with_a_reason() {
    for (text, expected) in MALFORMED {
        assert_eq!(Site::parse(text), Err(*expected), "{text:?}");
    }
}

#[test]
fn policies_allow_exactly_their_country_codes() {
    let letters = || ('a'..='z').flat_map(|first| ('a'..='z').map(move |second| format!("{first}{second}")));
    let allowed = |policy| {
        let sites = letters().filter_map(|code| Some((Site::parse(&format!("{code}/a/a1")).ok()?, code)));
        let inside = sites.filter(|(site, _)| verdict(policy, site, TODAY).is_ok());
        inside.map(|(_, code)| code).collect::<Vec<_>>().join(" ")
    };
    let eu27 = "at ax be bg cy cz de dk ee el es fi fr gf gp gr hr hu ie it lt lu lv mf mq mt nl pl pt re ro se si sk yt";
    assert_eq!(allowed(Policy::Eu27), eu27);
    let more = allowed(Policy::Eea);
    let more: Vec<&str> = more.split(' ').filter(|code| !eu27.contains(code)).collect();
    assert_eq!(more, ["is", "li", "no"]);
    let sites = letters().filter(|code| Site::parse(&format!("{code}/a/a1")).is_ok());
    // ISO 3166-1 has 249 codes, and there are two aliases.
    assert_eq!(sites.count(), 251);
}

#[test]
fn sites_have_a_canonical_spelling() {
    let alias = Site::parse("el/ath/ath1").expect("a valid site");
    assert_eq!(alias, Site::parse("gr/ath/ath1").expect("a valid site"));
    assert_eq!(alias.as_str(), "gr/ath/ath1");
    assert_eq!(
        (alias.country().code(), alias.place(), alias.facility()),
        ("GR", "ath", "ath1")
    );
    let longest = format!("de/{}/{}", "a".repeat(28), "b".repeat(28));
    assert_eq!(longest.len(), SITE_BYTES_MAX);
    assert_eq!(Site::parse(&longest).expect("a valid site").as_str(), longest);
    assert_ne!(Site::parse("de/fra/fra1"), Site::parse("de/fra/fra11"));
}

#[test]
fn a_refusal_names_site_country_policy_and_rule() {
    let refusal = |policy, site: &str| {
        let site = Site::parse(site).expect("a valid site");
        verdict(policy, &site, TODAY).expect_err("the site is rejected")
    };
    let former_member = refusal(Policy::Eu27, "gb/lon/lon1");
    assert_matches!(former_member.rule, Rule::NoLonger { since } if since.day() == D2021);
    for (refusal, expected) in [
        (
            former_member,
            "site gb/lon/lon1 (country GB) is not allowed by placement policy EU27: \
             the country has been outside the permitted area since 2021-01-01 (rule NO_LONGER)",
        ),
        (
            refusal(Policy::Eea, "nc/nou/nou1"),
            "site nc/nou/nou1 (country NC) is not allowed by placement policy EEA: \
             it is a territory of FR outside the permitted area (rule TERRITORY_OUTSIDE)",
        ),
        (
            refusal(Policy::Eu27, "de/eu-central-2/a1"),
            "site de/eu-central-2/a1 (country DE) is not allowed by placement policy EU27: \
             the cloud region in its name is in CH (rule REGION_ELSEWHERE); if your provider uses that \
             name for another location, name the place and the facility after the city instead, as in \
             de/ber/ber1",
        ),
        (
            refusal(
                Policy::from_name("EEA+ADEQUATE(2016/1250)").expect("a valid policy"),
                "us/iad/iad1",
            ),
            "site us/iad/iad1 (country US) is not allowed by placement policy EEA+ADEQUATE(2016/1250): \
             the adequacy decision has been invalid since 2020-07-16 (rule ADEQUACY_OVER)",
        ),
    ] {
        assert_eq!(refusal.to_string(), expected);
    }
}

#[test]
fn a_list_of_countries_allows_only_those() {
    let policy = Policy::from_name("ONLY(no, de)").unwrap();
    assert_eq!(policy.to_string(), "ONLY(DE,NO)");
    assert_eq!(Policy::from_name("ONLY(DE,NO)"), Some(policy));
    for (site, expected) in [
        ("de/fra/fra1", None),
        ("no/osl/osl1", None),
        ("fr/par/par1", Some("COUNTRY_OUTSIDE")),
        ("ch/zrh/zrh1", Some("COUNTRY_OUTSIDE")),
        ("de/eu-west-3/az1", Some("REGION_ELSEWHERE")),
    ] {
        let refusal = verdict(policy, &Site::parse(site).unwrap(), TODAY).err();
        assert_eq!(refusal.map(|it| it.rule.id()), expected, "{site}");
    }
}

#[test]
fn policy_names_round_trip() {
    let by_decision = Adequacy::all().map(Policy::EeaAdequate);
    for policy in [Policy::Eu27, Policy::Eea].into_iter().chain(by_decision) {
        assert_eq!(Policy::from_name(&policy.to_string()), Some(policy));
    }
    for unknown in [
        "",
        "eu27",
        "EU28",
        "EU",
        "EU27 ",
        "EEA+ADEQUATE",
        "EEA+ADEQUATE()",
        "EEA+ADEQUATE(CH)",
        "EEA+ADEQUATE(2000/518/EC",
        "EEA+ADEQUATE(2000/518/EC) ",
        "EU27+ADEQUATE(2000/518/EC)",
        "ONLY()",
        "ONLY(DE",
        "ONLY(DE,CH)",
    ] {
        assert_eq!(Policy::from_name(unknown), None, "{unknown:?}");
    }
    assert_eq!(Policy::default(), Policy::Eu27);
}
