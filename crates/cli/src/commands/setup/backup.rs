//! The file of `eunoe setup cluster --backup`.

use std::path::Path;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use serde::Deserialize;
use toml::Table;

const RECOMMENDED_INTERVAL_S: i64 = 60;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    backup: Table,
}

/// Reads the table. `eunoed check-config` checks its values, because they name files on the node's machine.
pub(super) fn read(path: &Path, is_recommended: bool) -> Result<Table, Failure> {
    let mut table = files::read_toml::<File>(path)?.backup;
    if !table.contains_key("site") || table.contains_key("directory") == table.contains_key("s3") {
        return Err(Failure::usage(format!(
            "[backup] in {} needs `site`, and either `directory` or [backup.s3]",
            path.display()
        )));
    }
    if is_recommended {
        table.entry("interval_s").or_insert(RECOMMENDED_INTERVAL_S.into());
    }
    Ok(table)
}
