//! A new SoftHSM token for one test, used in a separate process.

use std::path::{Path, PathBuf};
use std::process::Command;

use eunoe_vault::Pkcs11Options;

use super::own_process::run_again;

const MODULE: &str = "/usr/lib/softhsm/libsofthsm2.so";
const PIN: &str = "47110815";
const DIRECTORY: &str = "EUNOE_TEST_TOKEN_DIR";
pub(crate) const LABEL: &str = "eunoe test";

/// A directory that holds a token and the test's vaults.
pub(crate) struct Token {
    directory: PathBuf,
}

/// Runs `body` with a new token in a separate process, because the library reads the location of its tokens
/// from the process environment. `test` is the name of the calling test, which the new process runs again.
pub(crate) fn with_token(test: &str, body: impl FnOnce(&Token)) {
    if let Some(directory) = std::env::var_os(DIRECTORY) {
        return body(&Token {
            directory: directory.into(),
        });
    }
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let token = Token::new(dir.path().to_owned());
    let mut command = token.in_environment("env");
    command.env(DIRECTORY, dir.path());
    run_again(test, command);
}

impl Token {
    /// Creates a token in a directory.
    pub(crate) fn new(directory: PathBuf) -> Self {
        let token = Self { directory };
        token.initialise();
        token
    }

    /// The configuration file through which the library finds the token.
    pub(crate) fn settings(&self) -> PathBuf {
        self.path("softhsm2.conf")
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub(crate) fn options(&self) -> Pkcs11Options {
        Pkcs11Options {
            module: MODULE.into(),
            token: LABEL.to_owned(),
            pin_file: self.path("pin"),
        }
    }

    /// The directory of the token's own files.
    pub(crate) fn store(&self) -> PathBuf {
        self.path("tokens")
    }

    fn initialise(&self) {
        assert!(
            Path::new(MODULE).exists(),
            "SoftHSM is missing: scripts/setup.sh installs the package softhsm2"
        );
        std::fs::create_dir(self.store()).expect("a directory");
        let settings = format!(
            "directories.tokendir = {}\nobjectstore.backend = file\nlog.level = ERROR\n",
            self.store().display()
        );
        std::fs::write(self.settings(), settings).expect("writes");
        std::fs::write(self.path("pin"), format!("{PIN}\n")).expect("writes");
        let output = self
            .in_environment("softhsm2-util")
            .args(["--init-token", "--free", "--label", LABEL])
            .args(["--so-pin", "12345678", "--pin", PIN])
            .output()
            .expect("softhsm2-util is missing: scripts/setup.sh installs the package softhsm2");
        assert!(output.status.success(), "{output:?}");
    }

    fn in_environment(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env("SOFTHSM2_CONF", self.settings());
        command
    }
}
