//! Reads typed values from a TOML table, and reports each problem with its position and key.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A key with at most this many edits is suggested for an unknown one.
const SUGGESTION_DISTANCE_MAX: usize = 2;

/// What is wrong with a file.
#[derive(Debug)]
pub(crate) struct Problem {
    /// The position in the text, in bytes.
    pub(super) offset: usize,
    /// The key, preceded by the name of its table.
    pub(super) key: String,
    pub(super) message: String,
}

/// A table that has only known keys.
pub(super) struct Table<'a, 'i> {
    entries: &'a DeTable<'i>,
    /// Empty for the top level.
    name: &'static str,
    offset: usize,
}

impl<'a, 'i> Table<'a, 'i> {
    /// Fails at the first key that is not one of `keys`.
    pub(super) fn new(
        entries: &'a DeTable<'i>,
        name: &'static str,
        offset: usize,
        keys: &[&str],
    ) -> Result<Self, Problem> {
        let table = Self {
            entries,
            name,
            offset,
        };
        let present = entries
            .iter()
            .map(|(key, _)| (key.span().start, key.get_ref().to_string()));
        let unknown = present.filter(|(_, key)| !keys.contains(&key.as_str())).min();
        match unknown {
            Some((offset, key)) => {
                let message = format!("unknown key; {}", suggestion(&key, keys));
                Err(table.problem(offset, &key, message))
            }
            None => Ok(table),
        }
    }

    /// Fails at the table's header unless all of `keys` are present.
    pub(super) fn require(&self, keys: &[&str]) -> Result<(), Problem> {
        match keys.iter().find(|key| self.get(key).is_none()) {
            Some(key) => Err(self.problem(self.offset, key, "is missing".to_owned())),
            None => Ok(()),
        }
    }

    /// Returns a string, or an empty one if the key is absent.
    pub(super) fn text(&self, key: &str) -> Result<String, Problem> {
        match self.get(key) {
            Some(value) => self.string(key, value),
            None => Ok(String::new()),
        }
    }

    /// Returns an array of strings, or an empty one if the key is absent.
    pub(super) fn texts(&self, key: &str) -> Result<Vec<String>, Problem> {
        let items = self.items(key, "an array of strings")?;
        items.into_iter().map(|item| self.string(key, item)).collect()
    }

    /// Returns a boolean, or false if the key is absent.
    pub(super) fn flag(&self, key: &str) -> Result<bool, Problem> {
        let Some(value) = self.get(key) else {
            return Ok(false);
        };
        let flag = value.get_ref().as_bool();
        flag.ok_or_else(|| self.mistyped(key, value, "true or false"))
    }

    /// Returns a whole number, or 0 if the key is absent.
    pub(super) fn number(&self, key: &str) -> Result<u32, Problem> {
        let Some(value) = self.get(key) else { return Ok(0) };
        let integer = value
            .get_ref()
            .as_integer()
            .ok_or_else(|| self.mistyped(key, value, "a whole number"))?;
        u32::from_str_radix(integer.as_str(), integer.radix()).map_err(|_| {
            self.invalid(
                key,
                "expected a whole number; this one is negative or too large".to_owned(),
            )
        })
    }

    /// Returns the table `[key]`, which may have only `keys`.
    pub(super) fn table(&self, key: &'static str, keys: &[&str]) -> Result<Self, Problem> {
        self.optional_table(key, keys)?
            .ok_or_else(|| self.problem(self.offset, key, "is missing".to_owned()))
    }

    /// Like [`table`](Self::table), for one that may be absent.
    pub(super) fn optional_table(&self, key: &'static str, keys: &[&str]) -> Result<Option<Self>, Problem> {
        let expected = format!("a table that starts with [{key}]");
        self.get(key)
            .map(|value| self.child(key, value, &expected, keys))
            .transpose()
    }

    /// Returns the tables `[[key]]`, which may have only `keys`.
    pub(super) fn tables(&self, key: &'static str, keys: &[&str]) -> Result<Vec<Self>, Problem> {
        let expected = format!("tables that each start with [[{key}]]");
        let items = self.items(key, &expected)?.into_iter();
        items.map(|item| self.child(key, item, &expected, keys)).collect()
    }

    /// Creates a problem with the value of `key`.
    pub(super) fn invalid(&self, key: &str, message: String) -> Problem {
        let offset = self.get(key).map_or(self.offset, |value| value.span().start);
        self.problem(offset, key, message)
    }

    fn get(&self, key: &str) -> Option<&'a Spanned<DeValue<'i>>> {
        self.entries.get(key)
    }

    fn string(&self, key: &str, value: &Spanned<DeValue<'i>>) -> Result<String, Problem> {
        let text = value.get_ref().as_str().map(str::to_owned);
        text.ok_or_else(|| self.mistyped(key, value, "a string"))
    }

    fn items(&self, key: &str, expected: &str) -> Result<Vec<&'a Spanned<DeValue<'i>>>, Problem> {
        let Some(value) = self.get(key) else {
            return Ok(Vec::new());
        };
        match value.get_ref().as_array() {
            Some(items) => Ok(items.iter().collect()),
            None => Err(self.mistyped(key, value, expected)),
        }
    }

    fn child(
        &self,
        key: &'static str,
        value: &'a Spanned<DeValue<'i>>,
        expected: &str,
        keys: &[&str],
    ) -> Result<Self, Problem> {
        match value.get_ref().as_table() {
            Some(entries) => Self::new(entries, key, value.span().start, keys),
            None => Err(self.mistyped(key, value, expected)),
        }
    }

    fn mistyped(&self, key: &str, value: &Spanned<DeValue<'i>>, expected: &str) -> Problem {
        let found = value.get_ref().type_str();
        let message = format!("expected {expected}, found a value of type {found}");
        self.problem(value.span().start, key, message)
    }

    fn problem(&self, offset: usize, key: &str, message: String) -> Problem {
        let key = match self.name {
            "" => key.to_owned(),
            name => format!("{name}.{key}"),
        };
        Problem { offset, key, message }
    }
}

/// Suggests the one of `known` that is most similar to `unknown`, or lists them all if none is similar.
pub(super) fn suggestion(unknown: &str, known: &[&str]) -> String {
    let unknown = unknown.to_lowercase();
    let distances = known
        .iter()
        .map(|name| (strsim::osa_distance(&unknown, name), *name));
    match distances.min() {
        Some((distance, name)) if distance <= SUGGESTION_DISTANCE_MAX => format!("did you mean \"{name}\"?"),
        Some(_) | None => format!("expected one of {}", known.join(", ")),
    }
}
