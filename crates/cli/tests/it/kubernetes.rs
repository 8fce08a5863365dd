//! `eunoe kubernetes` hands over to the program `eunoe-kubernetes`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

/// Returns a directory with `bin/eunoe` and an empty `path`.
fn installation() -> TempDir {
    // A hard link needs the file system of the build.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    for name in ["bin", "path"] {
        fs::create_dir(dir.path().join(name)).unwrap();
    }
    fs::hard_link(env!("CARGO_BIN_EXE_eunoe"), dir.path().join("bin/eunoe")).unwrap();
    dir
}

fn prepare(dir: &Path) -> Output {
    Command::new(dir.join("bin/eunoe"))
        .args(["kubernetes", "prepare", "--release", "{ }", "--output", "text"])
        .current_dir(dir)
        .env("PATH", dir.join("path"))
        .output()
        .unwrap()
}

#[test]
fn the_program_next_to_eunoe_or_on_the_path_gets_the_arguments_and_sets_the_exit_code() {
    for place in ["bin", "path"] {
        let dir = installation();
        // The stand-in is a shell, which runs the script that its first argument names.
        symlink("/bin/sh", dir.path().join(place).join("eunoe-kubernetes")).unwrap();
        fs::write(dir.path().join("kubernetes"), "printf '%s,' \"$@\"; exit 7").unwrap();
        let output = prepare(dir.path());
        assert_eq!(output.status.code(), Some(7), "{place}: {output:?}");
        assert_eq!(output.stdout, b"prepare,--release,{ },--output,text,");
    }
}

#[test]
fn a_missing_program_is_named() {
    let dir = installation();
    let output = prepare(dir.path());
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "eunoe: eunoe-kubernetes is neither next to eunoe nor on PATH. The container image has it\n"
    );
}
