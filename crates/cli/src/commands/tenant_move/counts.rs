//! The numbers of values by which a move's two sides are compared.

use std::collections::{BTreeMap, BTreeSet};

/// By kind. A kind without values is absent.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Counts(pub(super) BTreeMap<String, u64>);

impl Counts {
    pub(super) fn add(&mut self, page: BTreeMap<String, u64>) {
        for (kind, count) in page {
            *self.0.entry(kind).or_default() += count;
        }
    }

    fn of(&self, kind: &str) -> u64 {
        self.0.get(kind).copied().unwrap_or_default()
    }
}

/// Returns a row for each kind, with a column for each side.
pub(super) fn table(sides: &[(&str, &Counts)]) -> String {
    let row = |first: &str, cells: Vec<String>| {
        let cells = cells.iter().map(|cell| format!("{cell:>14}"));
        format!("{first:24}{}", String::from_iter(cells))
    };
    let kinds = BTreeSet::from_iter(sides.iter().flat_map(|(_, counts)| counts.0.keys()));
    let mut rows = vec![row(
        "",
        sides.iter().map(|(name, _)| (*name).to_owned()).collect(),
    )];
    for kind in kinds {
        let cells = sides.iter().map(|(_, counts)| counts.of(kind).to_string());
        rows.push(row(&kind.replace('_', " "), cells.collect()));
    }
    rows.join("\n")
}

/// Describes the kinds whose numbers differ.
pub(super) fn differences(source: &Counts, target: &Counts) -> Vec<String> {
    let kinds = BTreeSet::from_iter(source.0.keys().chain(target.0.keys()));
    let differing = kinds
        .into_iter()
        .filter(|kind| source.of(kind) != target.of(kind));
    differing
        .map(|kind| {
            format!(
                "{kind}: {} in the source, {} here",
                source.of(kind),
                target.of(kind)
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_that_one_side_lacks_differs() {
        let counts =
            |all: &[(&str, u64)]| Counts(all.iter().map(|(kind, n)| ((*kind).to_owned(), *n)).collect());
        let source = counts(&[("holds", 2), ("people", 5)]);
        let target = counts(&[("cases", 1), ("people", 5)]);
        assert_eq!(differences(&source, &source), [""; 0]);
        assert_eq!(
            differences(&source, &target),
            ["cases: 0 in the source, 1 here", "holds: 2 in the source, 0 here"]
        );
    }
}
