//! The figures of a run as JSON, for comparing runs.

use std::io;
use std::path::PathBuf;

use serde_json::{Map, Value};

/// The measurements of a run so far.
pub struct Record {
    file: Option<PathBuf>,
    parts: Map<String, Value>,
}

impl Record {
    /// Creates an empty record. `EUNOE_BENCH_JSON` names the output file; if it is unset, nothing is written.
    pub fn from_env() -> Self {
        Self::into_file(std::env::var_os("EUNOE_BENCH_JSON").map(PathBuf::from))
    }

    fn into_file(file: Option<PathBuf>) -> Self {
        let parts = Map::new();
        Self { file, parts }
    }

    /// Adds a part and rewrites the file immediately, so that a long run that fails keeps its results so far.
    pub fn add(&mut self, part: &str, figures: Value) -> io::Result<()> {
        self.parts.insert(part.to_owned(), figures);
        let Some(file) = &self.file else { return Ok(()) };
        std::fs::write(file, serde_json::to_vec_pretty(&self.parts)?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_part_is_in_the_file_as_soon_as_it_is_measured() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("figures.json");
        let mut record = Record::into_file(Some(file.clone()));
        let written = || serde_json::from_slice::<Value>(&std::fs::read(&file).unwrap()).unwrap();
        record.add("calls", json!([1])).unwrap();
        assert_eq!(written(), json!({ "calls": [1] }));
        record.add("fences", json!([2])).unwrap();
        assert_eq!(written(), json!({ "calls": [1], "fences": [2] }));
    }
}
