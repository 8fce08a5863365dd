//! The file of `eunoe setup cluster --backup`.

use std::path::Path;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use serde::Deserialize;
use toml::Table;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    backup: Table,
}

/// Reads the table. `eunoed check-config` checks its values, because they name files on the node's machine.
pub(super) fn read(path: &Path) -> Result<Table, Failure> {
    let table = files::read_toml::<File>(path)?.backup;
    if !table.contains_key("site") || table.contains_key("directory") == table.contains_key("s3") {
        return Err(Failure::usage(format!(
            "[backup] in {} needs `site`, and either `directory` or [backup.s3]",
            path.display()
        )));
    }
    Ok(table)
}
