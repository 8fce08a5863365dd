//! `eunoe kubernetes …`, which the program `eunoe-kubernetes` carries out (docs/adr/0022-kubernetes.md).

use std::io::ErrorKind;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use eunoe_cli_common::failure::Failure;

const PROGRAM: &str = "eunoe-kubernetes";

/// Replaces this process with that program, which gets the same arguments. It returns only if that fails.
pub(crate) fn exec() -> Failure {
    let sibling = std::env::current_exe()
        .ok()
        .map(|own| own.with_file_name(PROGRAM));
    let program = sibling
        .filter(|path| path.is_file())
        .unwrap_or_else(|| PROGRAM.into());
    let error = Command::new(&program).args(std::env::args_os().skip(1)).exec();
    match error.kind() == ErrorKind::NotFound {
        true => Failure::local(format!(
            "{PROGRAM} is neither next to eunoe nor on PATH. The container image has it"
        )),
        false => Failure::file("run", &program, &error),
    }
}
