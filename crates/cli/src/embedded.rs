//! Runs commands on the caller's runtime, so that a test in virtual time can use them.

use std::cell::RefCell;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Output};

use clap::{CommandFactory as _, FromArgMatches as _};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::{output, streams};

use crate::args::{Arguments, Command};

/// The program `eunoe`. It keeps its parser, which takes longer to build than most commands take to run.
pub struct Program(RefCell<clap::Command>);

impl Default for Program {
    fn default() -> Self {
        Self(Arguments::command().no_binary_name(true).into())
    }
}

impl Program {
    /// Runs a command, and returns its exit code and what it printed.
    pub async fn run(&self, words: &[&str]) -> Output {
        let (code, captured) = streams::capture(Box::pin(self.exit_code(words))).await;
        Output {
            // A wait status has the exit code in its second byte.
            status: ExitStatus::from_raw(code << 8),
            stdout: captured.stdout,
            stderr: captured.stderr,
        }
    }

    /// Writes the certificates, configurations and context that a command `dev --dir DIR` would, and starts no node.
    pub fn prepare_cluster(&self, words: &[&str]) -> Result<(), Failure> {
        let arguments = self
            .parse(words)
            .map_err(|error| Failure::usage(error.to_string()))?;
        let Command::Dev(arguments) = arguments.command else {
            return Err(Failure::usage("only `dev` prepares a cluster"));
        };
        crate::commands::dev::prepare(&arguments)
    }

    async fn exit_code(&self, words: &[&str]) -> i32 {
        let mut arguments = match self.parse(words) {
            Ok(arguments) => arguments,
            Err(error) => {
                output::note(&error.to_string());
                return error.exit_code();
            }
        };
        let format = arguments.global.output;
        let result = match arguments.select_purpose() {
            Ok(()) => crate::dispatch(arguments).await,
            Err(failure) => Err(failure),
        };
        let Err(failure) = result else { return 0 };
        failure.report(format);
        failure.exit_code().into()
    }

    fn parse(&self, words: &[&str]) -> Result<Arguments, clap::Error> {
        Arguments::from_arg_matches(&self.0.borrow_mut().try_get_matches_from_mut(words)?)
    }
}
