//! Options and value parsers that several commands share.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use eunoe_client::types::Timestamp;
use eunoe_types::Role;

use crate::failure::Failure;
use crate::output::Output;

/// Options that all commands share.
#[derive(Args, Clone)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Output format
    #[arg(long, global = true, value_enum, default_value = "text")]
    pub output: Output,
    /// Context file with endpoints and certificates; `eunoe dev` writes one
    #[arg(
        long,
        global = true,
        env = "EUNOE_CONTEXT",
        value_name = "FILE",
        default_value = ".eunoe/context.toml"
    )]
    pub context: PathBuf,
    /// Tenant (data controller) to act for [default: EUNOE_TENANT, except to erase a tenant or create a certificate]
    #[arg(long, global = true)]
    pub tenant: Option<String>,
    /// Node address to use instead of the context's endpoints; may be repeated
    #[arg(long, global = true, value_name = "HOST:PORT")]
    pub endpoint: Vec<String>,
    /// Connect only to the node with this id
    #[arg(long, global = true, value_name = "ID", conflicts_with = "endpoint")]
    pub node: Option<u64>,
    /// File with a token from the cluster's issuer, used instead of the context's token. With a token, no
    /// certificate is presented unless --role selects one
    #[arg(long, global = true, env = "EUNOE_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// A token that takes precedence over both files. The console sets it for each user.
    #[arg(skip)]
    pub token: Option<String>,
    /// Role whose certificate to use
    #[arg(long, global = true, value_parser = role_parser())]
    pub role: Option<Role>,
    /// Purpose for which data is stored or read; may be repeated on `conversation create` [default: support]
    #[arg(long = "purpose", global = true, value_name = "PURPOSE")]
    pub purposes: Vec<String>,
    /// The first of `purposes`, or the default. `Arguments::select_purpose` sets it.
    #[arg(skip = "support")]
    pub purpose: String,
}

impl Global {
    /// Returns the purpose for a command that records a person's decision, which must not use the default.
    pub fn explicit_purpose(&self) -> Result<String, Failure> {
        let purpose = self.purposes.first().cloned();
        purpose.ok_or_else(|| Failure::usage("--purpose is missing: this command has no default purpose"))
    }
}

/// The largest page of an inbox or a search.
const DESK_PAGE_MAX: usize = 200;

/// Returns the page size for an inbox or a search of which `wanted` more items are needed.
pub fn desk_page_size(wanted: usize) -> i32 {
    i32::try_from(wanted.clamp(1, DESK_PAGE_MAX)).unwrap_or(0)
}

/// Parses a role. Help and shell completions list the possible values.
fn role_parser() -> impl TypedValueParser<Value = Role> {
    let names = Role::ALL.map(|role| PossibleValue::new(role.name()).help(role.about()));
    PossibleValuesParser::new(names).try_map(|name| Role::from_name(&name).ok_or("no such role"))
}

/// Identifies a conversation by exactly one of its two names.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub struct ConversationSelector {
    /// The tenant's own reference for the conversation
    #[arg(long, value_name = "REF")]
    pub r#ref: Option<String>,
    /// The conversation's server-assigned id, 32 hex digits
    #[arg(long)]
    pub id: Option<String>,
}

/// Parses a whole number of seconds, from 1 second to 1 day.
pub fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse() {
        Ok(seconds @ 1..=86_400) => Ok(Duration::from_secs(seconds)),
        _ => Err("expected a number of seconds from 1 to 86400".to_owned()),
    }
}

/// Parses an RFC 3339 time, or a date, which stands for the start of that day in UTC.
pub fn date_or_time(text: &str) -> Result<Timestamp, String> {
    // The library also accepts signed years of any length.
    let has_plain_year = text.starts_with(|c: char| c.is_ascii_digit());
    let time = text.parse::<Timestamp>().ok().filter(|_| has_plain_year);
    time.ok_or_else(|| {
        "expected a date such as 2027-01-31, or a time such as 2027-01-31T09:30:00Z".to_owned()
    })
}

/// Splits `NAME=VALUE` arguments into names and values. An error from clap would quote the value.
pub fn attribute_pairs(arguments: &[String]) -> Result<Vec<(String, String)>, Failure> {
    let mut pairs = Vec::new();
    for (number, pair) in (1_usize..).zip(arguments) {
        let Some((name, value)) = pair.split_once('=').filter(|(name, _)| !name.is_empty()) else {
            return Err(Failure::usage(format!("attribute {number}: expected NAME=VALUE")));
        };
        pairs.push((name.to_owned(), value.to_owned()));
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_midnight_in_utc_and_a_time_keeps_its_offset() {
        let seconds = |text| date_or_time(text).ok().map(|time| time.seconds);
        assert_eq!(seconds("1970-01-02"), Some(86_400));
        assert_eq!(seconds("1970-01-02T02:00:00+01:00"), Some(90_000));
        for text in ["", "2027-02-30", "31.01.2027", "+20270-01-01", "tomorrow"] {
            assert_eq!(seconds(text), None, "{text}");
        }
    }
}
