//! The options of `eunoe recipient relay` and `eunoe relay`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use eunoe_cli_common::options::seconds;

/// The endpoint that gets the webhooks.
#[derive(Args)]
pub(crate) struct EndpointArgs {
    /// Where to POST each notification. It must use https unless its host is a loopback address or localhost
    #[arg(long)]
    pub(crate) url: String,
    /// File with the Standard Webhooks signing secret of at least 24 bytes: whsec_ followed by base64, or the
    /// secret itself. Give it twice to sign with two secrets during a rotation
    #[arg(long, value_name = "FILE", required = true)]
    pub(crate) secret_file: Vec<PathBuf>,
    /// CA certificates with which to verify the endpoint, instead of the system's
    #[arg(long, value_name = "PEM")]
    pub(crate) ca_file: Option<PathBuf>,
}

/// `eunoe recipient relay`
#[derive(Args)]
pub struct RelayArgs {
    /// The recipient's name in the policy
    #[arg(long, value_name = "NAME")]
    pub(crate) recipient: String,
    #[command(flatten)]
    pub(crate) endpoint: EndpointArgs,
    /// Seconds between two polls while there is nothing to deliver
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = seconds)]
    pub(crate) interval: Duration,
    /// Exit once there is nothing left to pull
    #[arg(long)]
    pub(crate) drain: bool,
}

/// `eunoe relay`
#[derive(Args)]
pub struct ChangesArgs {
    #[command(flatten)]
    pub(crate) endpoint: EndpointArgs,
    /// File in which the relay saves its position. If it does not exist, the relay starts now
    #[arg(long, value_name = "FILE")]
    pub(crate) position_file: PathBuf,
}
