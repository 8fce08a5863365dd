//! `eunoe console`: a web console for DPOs, operators and auditors.
//!
//! Pages are rendered here, so the browser never holds a staff credential of the cluster. The only scripts are the
//! offline verifier and the one that reloads a page.
#![forbid(unsafe_code)]

mod download;
mod evidence;
mod expiring;
mod forms;
mod gate;
mod layout;
mod pages;
mod privacy;
mod problem;
mod provider;
mod query;
mod reply;
mod routes;
mod server;
mod session;
mod sign_in;
mod tls;
mod visit;
mod widgets;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::evidence::read_policy;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_cli_common::signals::StopSignals;
use eunoe_types::TenantId;
use eunoe_witness::BoundedListener;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use expiring::Expiring;
use gate::Gate;
use provider::{Provider, ProviderArgs};
use sign_in::SignIn;
use tls::TlsListener;
use visit::Console;

/// Maximum concurrent connections; further ones wait.
const CONNECTIONS_MAX: usize = 256;
/// Maximum lifetime of a connection, which must cover the download of an export.
const CONNECTION_AGE_MAX: Duration = Duration::from_mins(5);
/// Maximum exports that are being made at the same time, for staff and for privacy links each.
const EXPORTS_MAX: usize = 2;

/// `eunoe console`
#[derive(Args)]
pub struct ConsoleArgs {
    /// Address and port to serve on. Port 0 selects a free port
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:7490")]
    listen: SocketAddr,
    /// Another name under which browsers reach the console, as through a tunnel or a proxy; may be repeated
    #[arg(long, value_name = "HOST[:PORT]", value_parser = gate::host)]
    allow_host: Vec<String>,
    /// The address at which people reach the console, such as https://privacy.example.eu. Privacy links start with it
    #[arg(long, value_name = "URL", value_parser = gate::origin)]
    public_url: Option<String>,
    /// Show no forms and no privacy pages, and refuse every change
    #[arg(long)]
    read_only: bool,
    /// Verify the receipts that pages show against this verification policy
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Serve HTTPS with the certificate chain in this PEM file. A renewed one is used within a minute
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// PEM file with the key of that certificate
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    #[command(flatten)]
    provider: ProviderArgs,
}

/// Prints the console's address, and serves until SIGTERM or SIGINT.
pub async fn run(global: &Global, arguments: ConsoleArgs) -> Result<(), Failure> {
    if let Some(tenant) = &global.tenant {
        TenantId::new(tenant).map_err(|error| Failure::usage(format!("--tenant: {error}")))?;
    }
    if !arguments.listen.ip().is_loopback() && arguments.tls_cert.is_none() && arguments.public_url.is_none()
    {
        return Err(Failure::usage(
            "secrets and personal data would cross the network unencrypted: give --tls-cert, or the --public-url of a \
             proxy that has TLS, or listen on loopback and use an SSH tunnel",
        ));
    }
    let policy = arguments.policy.as_deref().map(read_policy).transpose()?;
    let mut signals = StopSignals::new()?;
    let cannot_listen = |error| Failure::io(&format!("listen on {}", arguments.listen), &error);
    let listener = TcpListener::bind(arguments.listen).await.map_err(cannot_listen)?;
    let address = listener.local_addr().map_err(cannot_listen)?;
    let tls_files = arguments.tls_cert.zip(arguments.tls_key);
    let mut gate = Gate::new(address, arguments.allow_host, hex(&random::<16>()?));
    let own = tls_files
        .as_ref()
        .map(|_| gate.origin.replacen("http", "https", 1));
    gate = gate.at(arguments.public_url.or(own));
    let has_tls = gate.origin.starts_with("https:");
    let sign_in =
        Provider::new(arguments.provider, &gate.origin)?.map(|provider| SignIn::new(provider, has_tls));
    if sign_in.is_some() {
        gate.remove_key();
    }
    let url = gate.url();
    let console = Arc::new(Console {
        global: global.clone(),
        gate,
        sign_in,
        policy,
        is_read_only: arguments.read_only,
        secret: random()?,
        tickets: Expiring::default(),
        staff_exports: Semaphore::new(EXPORTS_MAX),
        link_exports: Semaphore::new(EXPORTS_MAX),
    });
    let listener = BoundedListener::with_limits(listener, CONNECTIONS_MAX, CONNECTION_AGE_MAX);
    let router = server::router(Arc::clone(&console));
    let served: Pin<Box<dyn Future<Output = io::Result<()>> + Send>> = match tls_files {
        Some(files) => Box::pin(axum::serve(TlsListener::new(listener, files.into())?, router).into_future()),
        None => Box::pin(axum::serve(listener, router).into_future()),
    };
    output::result(global.output, &json!({"url": url}), || url.clone())?;
    // Each change is one call of the cluster, so none is left half done.
    tokio::select! {
        result = served => result.map_err(|error| Failure::io("serve the console", &error)),
        () = console.remove_expired() => Ok(()),
        () = signals.next() => Ok(()),
    }
}
