//! An `eunoed` for tests, which must never be shipped. It writes all its keys to the file named by
//! `EUNOE_EXPORT_KEYS`, and is killed or stopped at the failpoints armed in the directory named by
//! `EUNOE_FAILPOINTS`. It reports the rows that its jobs have read on the socket named by `EUNOE_READ_ROWS`.

mod export;
mod read_rows;

use std::error::Error;
use std::path::Path;

use eunoe_cluster::config::Config;
use eunoe_server::{runtime, telemetry};

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(2).ok_or("usage: --config FILE")?;
    let config = Config::load(Path::new(&path))?;
    if !config.development {
        return Err("an instrumented node needs development = true".into());
    }
    eunoe_crypto::observe_keys(export::key);
    if let Some(dir) = std::env::var_os("EUNOE_FAILPOINTS") {
        eunoe_cluster::failpoint::arm_from(dir.into());
    }
    if let Some(socket) = std::env::var_os("EUNOE_READ_ROWS") {
        read_rows::serve(Path::new(&socket))?;
    }
    telemetry::init(&config.log)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(runtime::run(config))?;
    Ok(())
}
