//! `eunoe setup`: creates the certificate authority, certificates and configurations of a production
//! cluster. It only writes local files, and contacts no node.

mod args;
mod authority;
mod backup;
mod clients;
mod cluster;
mod directory;
mod grants;
mod inventory;
mod key_set;
mod location;
mod nodes;
mod renewal;
mod replacement;
pub(crate) mod restore;

pub(crate) use args::SetupCommand;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;

/// Runs the command.
pub(crate) fn run(global: &Global, command: SetupCommand) -> Result<(), Failure> {
    match command {
        SetupCommand::Cluster(arguments) => cluster::run(global.output, arguments),
        SetupCommand::Client(arguments) => clients::run(global, &arguments),
        SetupCommand::Node { dir, location } => nodes::add(global.output, &dir, &location),
        SetupCommand::Restore(arguments) => restore::run(global.output, arguments),
        SetupCommand::Forget { dir, id, client } => match id {
            Some(id) => nodes::forget(global.output, &dir, id),
            None => clients::forget(global.output, &dir, &client.unwrap_or_default()),
        },
        SetupCommand::Authority(command) => authority::run(global.output, command),
        SetupCommand::Grant(command) => grants::run(global.output, command),
        SetupCommand::Renew { dir, client, new_key } => match new_key {
            Some(id) => renewal::replace_key(global.output, &dir, id),
            None => renewal::run(global.output, &dir, client.as_deref()),
        },
    }
}
