//! `eunoe witness`: a witness that anyone can run. It neither needs nor trusts a cluster. It cosigns
//! checkpoints that are consistent with those it cosigned before, and keeps the evidence if a log forks.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_cli_common::signals::StopSignals;
use eunoe_evidence::{KeyName, VerifierKey};
use eunoe_witness::{Fork, WitnessStore, serve};
use serde_json::json;
use tokio::net::TcpListener;

/// `eunoe witness`
#[derive(Args)]
pub(crate) struct WitnessArgs {
    /// Directory for the witness's key and its last cosigned checkpoints; created if missing. Never restore
    /// it from a copy
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Name in the witness's key, such as a domain and a path; cannot be changed later
    #[arg(long, value_parser = KeyName::new)]
    name: KeyName,
    /// Address and port to serve plain HTTP on
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7480")]
    listen: SocketAddr,
    /// Verifier key of a log to witness; repeat for more logs. When a log's key changes, replace the old key
    /// with the new one. If two keys are given for one log, the last is used
    #[arg(long, value_name = "VKEY", required = true)]
    log: Vec<VerifierKey>,
}

/// Serves until SIGTERM or SIGINT.
pub(crate) async fn run(global: &Global, arguments: WitnessArgs) -> Result<(), Failure> {
    let mut signals = StopSignals::of_service()?;
    let shutdown = async move { signals.next().await };
    let store = WitnessStore::open(&arguments.dir, arguments.name, arguments.log)
        .map_err(|error| Failure::io("start the witness", &error))?;
    let cannot_listen = |error| Failure::io(&format!("listen on {}", arguments.listen), &error);
    let listener = TcpListener::bind(arguments.listen).await.map_err(cannot_listen)?;
    let address = listener.local_addr().map_err(cannot_listen)?;
    let key = store.verifier().to_string();
    output::result(global.output, &json!({"key": key, "listen": address}), || {
        format!("{key}\nlistening on http://{address}")
    })?;
    serve(listener, store, report_fork, shutdown)
        .await
        .map_err(|error| Failure::io("continue running the witness", &error))
}

/// Prints both signed checkpoints. They prove the fork, and there may be no other copy of them.
fn report_fork(fork: &Fork) {
    let log = fork.cosigned.checkpoint();
    output::note(&format!(
        "{} FORKED: it signed two trees of {} leaves. Keep both.\nCosigned earlier:\n{}Submitted now:\n{}",
        log.origin(),
        log.size(),
        fork.cosigned,
        fork.submitted
    ));
}
