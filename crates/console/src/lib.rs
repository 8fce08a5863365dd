//! `eunoe console`: a read-only web console for operators, DPOs and auditors.
//!
//! Pages are rendered here, so the browser never holds a credential of the cluster. The only script is the
//! offline verifier.
#![forbid(unsafe_code)]

mod gate;
mod layout;
mod pages;
mod problem;
mod query;
mod routes;
mod widgets;

use std::net::SocketAddr;

use clap::Args;
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_cli_common::signals::StopSignals;
use eunoe_types::TenantId;
use eunoe_witness::BoundedListener;
use serde_json::json;
use tokio::net::TcpListener;

use gate::Gate;

/// `eunoe console`
#[derive(Args)]
pub struct ConsoleArgs {
    /// Address and port to serve plain HTTP on. Port 0 selects a free port
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7490")]
    listen: SocketAddr,
    /// Another name under which browsers reach the console, as through a tunnel or a proxy; may be repeated
    #[arg(long, value_name = "HOST[:PORT]", value_parser = gate::host)]
    allow_host: Vec<String>,
}

/// Prints the console's address, and serves until SIGTERM or SIGINT.
pub async fn run(global: &Global, arguments: ConsoleArgs) -> Result<(), Failure> {
    if let Some(tenant) = &global.tenant {
        TenantId::new(tenant).map_err(|error| Failure::usage(format!("--tenant: {error}")))?;
    }
    let mut signals = StopSignals::new()?;
    let cannot_listen = |error| Failure::io(&format!("listen on {}", arguments.listen), &error);
    let listener = TcpListener::bind(arguments.listen).await.map_err(cannot_listen)?;
    let address = listener.local_addr().map_err(cannot_listen)?;
    let gate = Gate::new(address, arguments.allow_host, hex(&random::<16>()?));
    let url = gate.url();
    output::result(global.output, &json!({"url": url}), || url.clone())?;
    if !address.ip().is_loopback() {
        output::warn(
            global.output,
            "the console speaks plain HTTP, so its access key and personal data cross the network \
             unencrypted; prefer loopback and an SSH tunnel",
        );
    }
    let served = axum::serve(
        BoundedListener::new(listener),
        routes::router(global.clone(), gate),
    );
    // No request changes anything, so none needs to finish.
    tokio::select! {
        result = served.into_future() => result.map_err(|error| Failure::io("serve the console", &error)),
        () = signals.next() => Ok(()),
    }
}
