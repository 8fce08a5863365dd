//! Adequacy decisions, in which the European Commission finds that a third country protects personal data as
//! well as the Union does (GDPR Art. 45, Directive 95/46/EC Art. 25(6)), and their periods of validity.
//!
//! Like the country table, this table affects `apply`. A row may be added or changed only with a new cluster
//! version, unless the change lies in the future for every existing realm.

use std::fmt;

use super::{Country, Date};

/// An adequacy decision, by its number in the Official Journal (`2021/1772`, `2000/518/EC`).
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Adequacy(&'static Decision);

#[derive(PartialEq, Eq, Hash)]
struct Decision {
    number: &'static str,
    country: &'static str,
    from: Date,
    /// The first day on which it is invalid, because it expired or the Court of Justice annulled it.
    until: Option<Date>,
    /// Whether it covers all recipients in the country. Otherwise it covers only some, and a machine's
    /// location does not show that it belongs to one of them.
    whole: bool,
}

const fn whole(number: &'static str, country: &'static str, from: Date, until: Option<Date>) -> Decision {
    Decision {
        number,
        country,
        from,
        until,
        whole: true,
    }
}

const fn partial(number: &'static str, country: &'static str, from: Date, until: Option<Date>) -> Decision {
    Decision {
        number,
        country,
        from,
        until,
        whole: false,
    }
}

const DECISIONS: &[Decision] = &[
    whole("2000/518/EC", "CH", Date::new(2000, 7, 26), None),
    whole("2003/490/EC", "AR", Date::new(2003, 6, 30), None),
    whole("2003/821/EC", "GG", Date::new(2003, 11, 21), None),
    whole("2004/411/EC", "IM", Date::new(2004, 4, 28), None),
    whole("2008/393/EC", "JE", Date::new(2008, 5, 8), None),
    // Covers all recipients under the Faroese act, which excludes the Danish state's own authorities. It
    // counts as whole: a partial decision allows no site, and would stop the clusters that have a node there.
    whole("2010/146/EU", "FO", Date::new(2010, 3, 5), None),
    whole("2010/625/EU", "AD", Date::new(2010, 10, 19), None),
    whole("2011/61/EU", "IL", Date::new(2011, 1, 31), None),
    whole("2012/484/EU", "UY", Date::new(2012, 8, 21), None),
    whole("2013/65/EU", "NZ", Date::new(2012, 12, 19), None),
    // Initially valid for four years; extended in June and December 2025.
    whole(
        "2021/1772",
        "GB",
        Date::new(2021, 6, 28),
        Some(Date::new(2031, 12, 28)),
    ),
    whole("2026/179", "BR", Date::new(2026, 1, 26), None),
    // Commercial organisations, or those subject to the laws named in the decision.
    partial("2002/2/EC", "CA", Date::new(2001, 12, 20), None),
    partial("2019/419", "JP", Date::new(2019, 1, 23), None),
    partial("2022/254", "KR", Date::new(2021, 12, 17), None),
    // Self-certified organisations. The first two decisions were annulled (C-362/14, C-311/18).
    partial(
        "2000/520/EC",
        "US",
        Date::new(2000, 7, 26),
        Some(Date::new(2015, 10, 6)),
    ),
    partial(
        "2016/1250",
        "US",
        Date::new(2016, 7, 12),
        Some(Date::new(2020, 7, 16)),
    ),
    partial("2023/1795", "US", Date::new(2023, 7, 10), None),
];

impl Adequacy {
    /// Returns the decision with this number.
    pub fn from_number(number: &str) -> Option<Self> {
        DECISIONS
            .iter()
            .find(|decision| decision.number == number)
            .map(Self)
    }

    /// Returns all known decisions, valid or not.
    pub fn all() -> impl Iterator<Item = Self> {
        DECISIONS.iter().map(Self)
    }

    /// Its number.
    pub fn number(self) -> &'static str {
        self.0.number
    }

    /// Whether the decision concerns this country.
    pub fn applies_to(self, country: Country) -> bool {
        self.0.country == country.code()
    }

    /// The first day on which it was valid.
    pub fn valid_from(self) -> Date {
        self.0.from
    }

    /// The first day on which it is invalid, if any.
    pub fn valid_until(self) -> Option<Date> {
        self.0.until
    }

    /// Whether it covers every recipient in the country.
    pub fn covers_all_recipients(self) -> bool {
        self.0.whole
    }
}

impl fmt::Display for Adequacy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.number)
    }
}

impl fmt::Debug for Adequacy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Adequacy({})", self.0.number)
    }
}
