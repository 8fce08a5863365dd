//! Options and value parsers that several commands share.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use eunoe_types::Role;

use super::output::Output;

/// What all commands share.
#[derive(Args)]
pub(crate) struct Global {
    /// How results are printed
    #[arg(long, global = true, value_enum, default_value = "text")]
    pub(crate) output: Output,
    /// File that names endpoints and certificates; `eunoe dev` writes one
    #[arg(
        long,
        global = true,
        env = "EUNOE_CONTEXT",
        value_name = "FILE",
        default_value = ".eunoe/context.toml"
    )]
    pub(crate) context: PathBuf,
    /// The tenant (controller) that calls are made for
    #[arg(long, global = true)]
    pub(crate) tenant: Option<String>,
    /// host:port of a node, in place of the context's; may be repeated
    #[arg(long, global = true, value_name = "HOST:PORT")]
    pub(crate) endpoint: Vec<String>,
    /// Ask only the node with this id
    #[arg(long, global = true, value_name = "ID", conflicts_with = "endpoint")]
    pub(crate) node: Option<u64>,
    /// File with a token of the cluster's issuer that says who calls, in place of the context's. With a token, no
    /// certificate is shown unless --role names one
    #[arg(long, global = true, env = "EUNOE_TOKEN_FILE", value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// Whose certificate to use
    #[arg(long, global = true, value_parser = role_parser())]
    pub(crate) role: Option<Role>,
    /// What messages are stored or read for
    #[arg(long, global = true, default_value = "support")]
    pub(crate) purpose: String,
}

/// Reads a role; completions and help list them.
fn role_parser() -> impl TypedValueParser<Value = Role> {
    let names = Role::ALL.map(|role| PossibleValue::new(role.name()).help(role.about()));
    PossibleValuesParser::new(names).try_map(|name| Role::from_name(&name).ok_or("no such role"))
}

/// How a conversation is named: exactly one of the two.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Which {
    /// The tenant's own reference
    #[arg(long, value_name = "REF")]
    pub(crate) r#ref: Option<String>,
    /// The server's id, 32 hex digits
    #[arg(long)]
    pub(crate) id: Option<String>,
}

/// A whole number of seconds, at least 1 and at most a day.
pub(crate) fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse() {
        Ok(seconds @ 1..=86_400) => Ok(Duration::from_secs(seconds)),
        _ => Err("is not a number of seconds from 1 to 86400".to_owned()),
    }
}
