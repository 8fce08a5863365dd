//! Standard output and standard error, which a program that embeds a command can capture.

use std::cell::RefCell;
use std::io::{self, Write as _};

/// What a command has printed.
#[derive(Default)]
pub struct Captured {
    /// Its results.
    pub stdout: Vec<u8>,
    /// Its notes, warnings and errors.
    pub stderr: Vec<u8>,
}

tokio::task_local! {
    static CAPTURED: RefCell<Captured>;
}

/// Runs a command, and returns what it prints. Tasks and threads that it spawns still print to the process's streams.
pub async fn capture<T>(command: impl Future<Output = T>) -> (T, Captured) {
    let run = async { (command.await, CAPTURED.with(RefCell::take)) };
    CAPTURED.scope(RefCell::default(), run).await
}

/// Writes to standard output, and flushes it.
pub(crate) fn write_stdout(bytes: &[u8]) -> io::Result<()> {
    let captured = CAPTURED.try_with(|captured| captured.borrow_mut().stdout.write_all(bytes));
    captured.unwrap_or_else(|_| {
        let mut stdout = io::stdout().lock();
        stdout.write_all(bytes)?;
        stdout.flush()
    })
}

/// Writes a line to standard error. If that is closed, there is nowhere to report the failure.
pub(crate) fn write_stderr(line: &str) {
    let captured = CAPTURED.try_with(|captured| writeln!(captured.borrow_mut().stderr, "{line}"));
    let _ = captured.unwrap_or_else(|_| writeln!(io::stderr().lock(), "{line}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn concurrent_commands_keep_their_output_apart() {
        let command = async |name: &str| {
            write_stdout(name.as_bytes()).unwrap();
            tokio::task::yield_now().await;
            write_stderr(name);
        };
        let (((), first), ((), second)) = tokio::join!(capture(command("a")), capture(command("b")));
        assert_eq!([first.stdout, second.stdout], [b"a", b"b"]);
        assert_eq!([first.stderr, second.stderr], [b"a\n", b"b\n"]);
    }
}
