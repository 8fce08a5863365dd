//! Sends a report to standard output, or to a file in the format that its name selects.

use std::path::{Path, PathBuf};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output, json_line, printable};
use serde_json::{Value, json};

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// One JSON object.
    Json,
    /// A printable page.
    Html,
    /// An image.
    Svg,
}

impl Format {
    /// Returns the format that the extension names. Without one, `--output json` selects JSON over HTML.
    pub fn of(path: &Path, output: Output) -> Self {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        match (extension.to_str(), output) {
            (Some("html" | "htm"), _) => Self::Html,
            (Some("svg"), _) => Self::Svg,
            (Some("json"), _) | (_, Output::Json) => Self::Json,
            (_, Output::Text) => Self::Html,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Html => "html",
            Self::Svg => "svg",
        }
    }
}

/// The forms of a report. Only the one that is needed is built.
pub trait Report {
    /// Who may read its file.
    const ACCESS: Access = Access::Public;

    /// Returns the report as JSON.
    fn json(&self) -> Value;

    /// Returns the report for a terminal.
    fn text(&self) -> String;

    /// Returns the report as a printable page.
    fn html(&self) -> String;

    /// Returns the report as a picture, if it is one.
    fn svg(&self) -> Option<String> {
        None
    }
}

/// Pairs the value of `-o` with its format.
pub fn file(path: Option<PathBuf>, output: Output) -> Option<(Format, PathBuf)> {
    path.map(|path| (Format::of(&path, output), path))
}

/// Prints the report, or replaces the file with it and prints the file's name.
pub fn deliver<R: Report>(
    output: Output,
    file: Option<(Format, PathBuf)>,
    report: &R,
) -> Result<(), Failure> {
    let Some((format, path)) = file else {
        return output::result(output, &report.json(), || report.text());
    };
    let content = match format {
        Format::Json => json_line(&report.json()) + "\n",
        Format::Html => report.html(),
        Format::Svg => report.svg().ok_or_else(|| {
            Failure::usage("-o: only `eunoe ropa --map` writes SVG; give a name that ends in .html or .json")
        })?,
    };
    files::write(&path, &content, R::ACCESS)?;
    if files::is_stdout(&path) {
        return Ok(());
    }
    let name = path.display().to_string();
    let format = format.name();
    output::result(output, &json!({"file": name, "format": format}), || {
        format!("wrote {} ({})", printable(&name), format.to_uppercase())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Sample;

    impl Report for Sample {
        fn json(&self) -> Value {
            json!({"a": 1})
        }

        fn text(&self) -> String {
            "text".to_owned()
        }

        fn html(&self) -> String {
            "page".to_owned()
        }
    }

    #[test]
    fn the_extension_outranks_the_output_option() {
        for (name, output, format) in [
            ("r.HTM", Output::Json, Format::Html),
            ("r.svg", Output::Json, Format::Svg),
            ("r.json", Output::Text, Format::Json),
            ("r.out", Output::Json, Format::Json),
            ("r", Output::Text, Format::Html),
        ] {
            assert_eq!(Format::of(Path::new(name), output), format, "{name}");
        }
    }

    #[test]
    fn a_report_that_is_no_picture_writes_no_svg() {
        let dir = tempfile::tempdir().unwrap();
        let target = file(Some(dir.path().join("r.svg")), Output::Text);
        assert_eq!(deliver(Output::Text, target, &Sample).unwrap_err().exit_code(), 2);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
