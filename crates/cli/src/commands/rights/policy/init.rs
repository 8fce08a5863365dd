//! `eunoe policy init`

use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use serde_json::json;

#[derive(Args)]
pub(crate) struct InitArgs {
    /// What the tenant's chats are for
    #[arg(value_enum, default_value = "support")]
    kind: Kind,
    /// The file to create. Defaults to standard output
    #[arg(short, long = "out", value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    /// A support desk, where staff answer customers
    Support,
    /// An assistant, where a model answers users
    Assistant,
}

fn text(kind: Kind) -> String {
    let own = match kind {
        Kind::Support => include_str!("init/support.toml"),
        Kind::Assistant => include_str!("init/assistant.toml"),
    };
    [include_str!("init/controller.toml"), own].join("\n")
}

pub(super) fn run(global: &Global, arguments: &InitArgs) -> Result<(), Failure> {
    let text = text(arguments.kind);
    let Some(path) = arguments.out.as_deref().filter(|path| !files::is_stdout(path)) else {
        return output::result(global.output, &json!({"toml": text}), || {
            text.trim_end().to_owned()
        });
    };
    // An existing file may be the tenant's policy.
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| Failure::file("create", path, &error))?;
    let file = path.display().to_string();
    output::result(global.output, &json!({"file": file}), || {
        output::printable(&format!(
            "wrote {file}; edit it, and then run: eunoe policy apply {file}"
        ))
    })
}
