//! Reports the rows that each job has read.

use std::io::{self, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;

use eunoe_raft::read_rows;

/// Answers each connection with one line for each job: its rows, a space and its name.
pub(crate) fn serve(socket: &Path) -> io::Result<()> {
    read_rows::start_counting();
    let listener = UnixListener::bind(socket)?;
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            let counts = read_rows::counts();
            let _test_has_ended = counts
                .iter()
                .try_for_each(|(job, rows)| writeln!(connection, "{rows} {job}"));
        }
    });
    Ok(())
}
