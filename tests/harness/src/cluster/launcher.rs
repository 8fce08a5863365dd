//! The wrapper script that `eunoe dev` starts instead of `eunoed`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{Setup, distance, links};

/// Deletes the lines that releases up to 0.4.0 do not know, and whose effect is their default.
const FOR_OLDER: &str = "/^(require_policy = false|default_brake = false|interval_s = 0)$/d; \
                         /^\\[identity.oidc\\]/,/^$/{/^(roles|tenants) =/d}";

/// Writes a script that runs `eunoed` with the configuration from `eunoe dev`, followed by the test's extra
/// tables.
pub(super) fn write(dir: &Path, setup: &Setup) -> io::Result<PathBuf> {
    let launcher = dir.join("eunoed");
    let limits = dir.join("limits.toml");
    // `[limits]` is the last table that `eunoe dev` writes.
    let more = format!("{}\n{}", setup.limits, setup.tables);
    fs::write(&limits, more)?;
    for (node, tables) in &setup.tables_of {
        write_tables_of(dir, *node, tables)?;
    }
    let of_node = format!("'{}'/$(basename \"$2\").more", dir.display());
    let edit = match (setup.cuttable, setup.machines) {
        (true, _) => links::EDIT,
        (false, Some(_)) => distance::EDIT,
        (false, None) => "cat",
    };
    // A test's own token issuer replaces the development cluster's.
    let issuer = if setup.tables.contains("[identity.oidc]") {
        "sed '/^\\[identity.oidc\\]/,/^$/d'"
    } else {
        "cat"
    };
    let settings = edit_settings(setup);
    let within = if setup.machines.is_some() {
        "nsenter --net=/run/netns/$(basename \"$2\" .toml) "
    } else {
        ""
    };
    let script = format!(
        "#!/bin/sh\nset -e\n{edit} \"$2\" | {issuer} | cat - '{}' | {settings} > \"$2.limited\"\n\
         if [ -f {of_node} ]; then cat {of_node} >> \"$2.limited\"; fi\n\
         if '{eunoed}' --version 2>&1 | grep -q ' 0\\.[0-4]\\.'; then\n\
         sed -E '{FOR_OLDER}' \"$2.limited\" > \"$2.older\"\n\
         exec {within}'{eunoed}' --config \"$2.older\"\nfi\n\
         exec {within}'{eunoed}' --config \"$2.limited\"\n",
        limits.display(),
        eunoed = setup.eunoed.display()
    );
    fs::write(&launcher, script)?;
    fs::set_permissions(&launcher, fs::Permissions::from_mode(0o755))?;
    Ok(launcher)
}

/// Writes the tables that the script appends to one node's configuration.
pub(super) fn write_tables_of(dir: &Path, node: u64, tables: &str) -> io::Result<()> {
    fs::write(dir.join(format!("node-{node}.toml.more")), tables)
}

/// Returns a shell command that changes the settings of a node that an appended table cannot.
fn edit_settings(setup: &Setup) -> String {
    let mut command = String::from("sed -e ''");
    if setup.recommended {
        command +=
            " -e '1i recommended = true' -e '/^require_policy = false/d' -e '/^default_brake = false/d'";
    }
    for (node, to) in &setup.data {
        let to = to.display();
        command += &format!(" -e 's|^data_dir = \".*/node-{node}\"|data_dir = \"{to}\"|'");
    }
    for (node, line) in &setup.limits_of {
        command +=
            &format!(" -e \"$(case \"$2\" in */node-{node}.toml) echo '/^\\[limits]/a {line}' ;; esac)\"");
    }
    command
}
