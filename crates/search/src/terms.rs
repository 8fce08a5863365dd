//! Splits texts and queries into the terms that the index hashes. A text that matches a query always satisfies its
//! [`Condition`].

use std::collections::BTreeSet;

use eunoe_types::words::{self, REGROUPED_BYTES_MIN, Words};

use crate::Address;

/// Latin words up to this length are frequent, so their hashes would take memory and exclude little.
const FREQUENT_BYTES_MAX: usize = 2;

type Terms = BTreeSet<Vec<u8>>;

/// What a text must have in order to match: of each clause, all terms of one alternative. It has no `Debug`, because
/// the terms may be personal data.
pub struct Condition(pub(crate) Vec<Vec<Terms>>);

/// Whether a folded word is a term. [`pieces`] covers the longer numbers.
fn is_term(word: &str) -> bool {
    match word.bytes().any(|byte| byte.is_ascii_digit()) {
        true => word.len() < REGROUPED_BYTES_MIN,
        false => word.len() > FREQUENT_BYTES_MAX || !word.bytes().all(|byte| byte.is_ascii_alphabetic()),
    }
}

/// Passes on each sequence of four bytes that has a digit, without regard to spaces. A number has the same ones in
/// every grouping.
fn pieces(folded: &str, mut add: impl FnMut(&[u8])) {
    let mut last = [0; REGROUPED_BYTES_MIN];
    for (count, byte) in (1..).zip(folded.bytes().filter(|byte| *byte != b' ')) {
        last.copy_within(1.., 0);
        last[REGROUPED_BYTES_MIN - 1] = byte;
        if count >= REGROUPED_BYTES_MIN && last.iter().any(u8::is_ascii_digit) {
            add(&last);
        }
    }
}

/// Passes on the terms of a text's words. `buffer` ends up holding the folded text.
pub(crate) fn of_words(text: &str, buffer: &mut String, mut add: impl FnMut(&[u8])) {
    buffer.clear();
    words::fold(text, buffer);
    let terms = buffer.split(' ').filter(|word| is_term(word));
    terms.for_each(|word| add(word.as_bytes()));
    pieces(buffer, add);
}

fn pieces_of(patterns: &[String]) -> Terms {
    let mut terms = Terms::new();
    pieces(&patterns.concat(), |piece| terms.extend([piece.to_vec()]));
    terms
}

/// Returns the ways in which one word of a query can match: as it is written, or as part of a number that is grouped
/// in another way.
fn alternatives(patterns: &[String], at: usize) -> Vec<Terms> {
    let mut written = pieces_of(&patterns[at..=at]);
    // What follows the last space matches any ending.
    let whole = patterns[at].rsplit(' ').skip(1).filter(|word| is_term(word));
    written.extend(whole.map(|word| word.as_bytes().to_vec()));
    let numbers = (0..=at).flat_map(|first| (at..patterns.len()).map(move |last| &patterns[first..=last]));
    let mut all = Vec::from_iter(numbers.map(pieces_of).filter(|terms| !terms.is_empty()));
    all.push(written);
    all.sort_by_key(Terms::len);
    let mut needed: Vec<Terms> = Vec::new();
    for terms in all {
        if !needed.iter().any(|fewer| fewer.is_subset(&terms)) {
            needed.push(terms);
        }
    }
    needed
}

impl Condition {
    /// Returns that of a search for words. `None` if every text satisfies it.
    pub fn of_words(words: &Words) -> Option<Self> {
        let all = (0..words.patterns().len()).map(|at| alternatives(words.patterns(), at));
        let clauses = Vec::from_iter(all.filter(|clause| !clause.iter().any(Terms::is_empty)));
        (!clauses.is_empty()).then_some(Self(clauses))
    }

    /// Returns that of a search for an address, in a text or as the value of an attribute.
    pub fn of_address(address: &Address) -> Self {
        Self(vec![vec![Terms::from([address.term().to_vec()])]])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;
    use crate::address;

    fn holds(condition: &Condition, terms: &Terms) -> bool {
        let mut clauses = condition.0.iter();
        clauses.all(|clause| clause.iter().any(|needed| needed.is_subset(terms)))
    }

    fn terms_of(texts: &[String]) -> Terms {
        let mut terms = Terms::new();
        for text in texts {
            of_words(text, &mut String::new(), |term| terms.extend([term.to_vec()]));
            address::terms_in(text, |term| terms.extend([term.to_vec()]));
        }
        terms
    }

    #[test]
    fn a_query_excludes_the_texts_that_lack_a_word_or_a_number() {
        for (query, text, expected) in [
            ("refund", "A late Refund!", Some(true)),
            ("late refund", "a refund", Some(false)),
            ("01 99 00 12", "tel. 0199.0012", Some(true)),
            ("01 99 00 12", "tel. 0199.0013", Some(false)),
            ("X7K9Q2", "x7k 9q2", Some(true)),
            ("X7K9Q2", "x7k 9q3", Some(false)),
            ("order 12", "order 13", Some(false)),
            ("GB82WEST*", "gb82 west 1234", Some(true)),
            ("退款", "退出", Some(false)),
            ("ref*", "nothing", None),
            ("to be", "nothing", None),
        ] {
            let condition = Condition::of_words(&Words::parse(query).unwrap());
            let found = condition.map(|it| holds(&it, &terms_of(&[text.to_owned()])));
            assert_eq!(found, expected, "{query} in {text}");
        }
    }

    /// Texts from few fragments, so that parts of one often match it.
    fn fragments(all: &'static [&'static str]) -> impl Strategy<Value = Vec<&'static str>> {
        prop::collection::vec(select(all), 1..14)
    }

    /// Takes some adjacent fragments, and replaces the spaces between them.
    fn regrouped(text: &[&str], from: Index, count: usize, gaps: &[&str]) -> String {
        let taken = text.iter().skip(from.index(text.len())).take(count);
        let taken = taken.filter(|it| **it != " ").zip(gaps.iter().cycle());
        taken.flat_map(|(fragment, gap)| [*fragment, gap]).collect()
    }

    const WORDS: &[&str] = &[
        " ", " ", " ", "-", "a", "No", "late", "1", "07", "345", "٢", "é", "ß", "退", "배송", "🇪", "👍",
        "\u{301}", "$",
    ];
    const ADDRESSES: &[&str] = &[
        " ", " ", "+49", "00", "(0)", "(", "0", ")", "171", "2345", "678", "٢", "-", ".", "Anna", "@x.eu",
        "é", ",",
    ];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]

        #[test]
        fn texts_with_the_words_satisfy_their_condition(
            texts in prop::collection::vec(fragments(WORDS), 1..3),
            from in any::<Index>(),
            count in 1..9usize,
            gaps in prop::collection::vec(select(&["", "", " ", "-", "* "][..]), 1..5),
        ) {
            let query = Words::parse(&regrouped(&texts.concat(), from, count, &gaps));
            let texts = Vec::from_iter(texts.iter().map(|text| text.concat()));
            let matched = query.filter(|it| it.match_all(texts.iter().map(String::as_str), &mut String::new()));
            let condition = matched.and_then(|words| Condition::of_words(&words));
            prop_assert!(condition.is_none_or(|it| holds(&it, &terms_of(&texts))));
        }

        #[test]
        fn texts_and_values_with_the_address_satisfy_its_condition(
            text in fragments(ADDRESSES),
            from in any::<Index>(),
            count in 1..14usize,
            gaps in prop::collection::vec(select(&["", "", "", " "][..]), 1..5),
        ) {
            let address = Address::parse(&regrouped(&text, from, count, &gaps));
            let text = text.concat();
            let condition = Condition::of_address(&address);
            let mut value = Terms::new();
            address::terms_of(&text, |term| value.extend([term.to_vec()]));
            prop_assert!(!address.is(&text) || holds(&condition, &value));
            prop_assert!(!address.is_in(&text) || holds(&condition, &terms_of(&[text])));
        }
    }
}
