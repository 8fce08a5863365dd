//! Finds the columns of a CSV file by the names in its header.

use crate::keys::simplified;

/// The names of a format's columns.
pub(super) struct Names<'a, K> {
    /// Those that need no `--columns`, without case or punctuation. An earlier name takes precedence.
    pub(super) usual: &'a [(K, &'a [&'a str])],
    /// From `--columns`.
    pub(super) given: &'a [(K, String)],
    /// The columns that have a time.
    pub(super) times: &'a [K],
}

/// A header, and the meaning of its cells.
pub(super) struct Columns<K> {
    pub(super) names: Vec<String>,
    pub(super) meanings: Vec<Option<K>>,
}

impl<K: Copy + Eq> Columns<K> {
    /// Matches a row with the names from `--columns`, and then with the usual ones.
    pub(super) fn of(names: Vec<String>, known: &Names<'_, K>) -> Self {
        let simple: Vec<String> = names.iter().map(|name| simplified(name)).collect();
        let mut meanings = vec![None; names.len()];
        for (column, name) in known.given.iter().filter(|(_, name)| !name.is_empty()) {
            let exact = names.iter().position(|other| other.trim() == name.as_str());
            let name = simplified(name);
            let similar = simple.iter().position(|other| !name.is_empty() && *other == name);
            if let Some(index) = exact.or(similar) {
                meanings[index] = Some(*column);
            }
        }
        for (column, usual) in known.usual {
            let is_given = known.given.iter().any(|(other, _)| other == column);
            let found = usual.iter().find_map(|name| {
                (0..simple.len()).find(|at| simple[*at] == *name && meanings[*at].is_none())
            });
            if let Some(index) = found.filter(|_| !is_given) {
                meanings[index] = Some(*column);
            }
        }
        Self { names, meanings }
    }

    pub(super) fn index(&self, column: K) -> Option<usize> {
        self.meanings.iter().position(|meaning| *meaning == Some(column))
    }

    pub(super) fn has(&self, column: K) -> bool {
        self.index(column).is_some()
    }

    /// Returns the number of columns that have a meaning.
    pub(super) fn count(&self) -> usize {
        self.meanings.iter().flatten().count()
    }

    /// Returns the number of columns up to the last that has a meaning.
    pub(super) fn width(&self) -> usize {
        self.meanings
            .iter()
            .rposition(Option::is_some)
            .map_or(0, |at| at + 1)
    }

    /// Returns what is wrong with the header in any format.
    pub(super) fn problem(&self, given: &[(K, String)]) -> Option<&'static str> {
        let is_repeated = |(at, name): (usize, &String)| {
            self.meanings[at].is_some()
                && self.names[at + 1..]
                    .iter()
                    .any(|other| other.trim().eq_ignore_ascii_case(name.trim()))
        };
        if given
            .iter()
            .any(|(column, name)| !name.is_empty() && !self.has(*column))
        {
            return Some("lacks a column that --columns names");
        }
        let has_repeated = self.names.iter().enumerate().any(is_repeated);
        has_repeated.then_some("has two columns with the same name: rename one")
    }
}
