//! The wrapper script that `eunoe dev` starts instead of `eunoed`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{Setup, links};

/// Writes a script that runs `eunoed` with the configuration from `eunoe dev`, followed by the test's extra
/// tables.
pub(super) fn write(dir: &Path, setup: &Setup) -> io::Result<PathBuf> {
    let launcher = dir.join("eunoed");
    let limits = dir.join("limits.toml");
    let more = format!("\n[limits]\n{}\n{}", setup.limits, setup.tables);
    fs::write(&limits, more)?;
    for (node, tables) in &setup.tables_of {
        write_tables_of(dir, *node, tables)?;
    }
    let of_node = format!("'{}'/$(basename \"$2\").more", dir.display());
    let edit = if setup.cuttable { links::EDIT } else { "cat" };
    // A test's own token issuer replaces the development cluster's.
    let issuer = if setup.tables.contains("[identity.oidc]") {
        "sed '/^\\[identity.oidc\\]/,/^$/d'"
    } else {
        "cat"
    };
    let data = move_data(setup);
    let within = if setup.machines {
        "nsenter --net=/run/netns/$(basename \"$2\" .toml) "
    } else {
        ""
    };
    let script = format!(
        "#!/bin/sh\nset -e\n{edit} \"$2\" | {issuer} | {data} | cat - '{}' > \"$2.limited\"\n\
         if [ -f {of_node} ]; then cat {of_node} >> \"$2.limited\"; fi\n\
         exec {within}'{}' --config \"$2.limited\"\n",
        limits.display(),
        setup.eunoed.display()
    );
    fs::write(&launcher, script)?;
    fs::set_permissions(&launcher, fs::Permissions::from_mode(0o755))?;
    Ok(launcher)
}

/// Writes the tables that the script appends to one node's configuration.
pub(super) fn write_tables_of(dir: &Path, node: u64, tables: &str) -> io::Result<()> {
    fs::write(dir.join(format!("node-{node}.toml.more")), tables)
}

/// Returns a shell command that rewrites a node's configuration to use the data directory chosen by the test.
fn move_data(setup: &Setup) -> String {
    let edits = setup.data.iter().map(|(node, to)| {
        let to = to.display();
        format!(" -e 's|^data_dir = \".*/node-{node}\"|data_dir = \"{to}\"|'")
    });
    format!("sed -e ''{}", edits.collect::<String>())
}
