//! Commands for the processing policy, consent and the rights of data subjects.

pub(crate) mod case;
pub(crate) mod consent;
mod deferred;
pub(crate) mod hold;
pub(crate) mod notice;
pub(crate) mod policy;
mod show;
pub(crate) mod subject;

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::reference;
use eunoe_client::Client;

/// Warns if `subject` is easy to confuse with another reference, and connects on behalf of the tenant.
async fn client_for(global: &Global, subject: &String) -> Result<Client, Failure> {
    reference::warn(global.output, [("subject", subject)]);
    tenant_client(global).await
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::args::Arguments;

    fn parses(line: &str) -> bool {
        Arguments::try_parse_from(format!("eunoe {line} --tenant acme").split(' ')).is_ok()
    }

    #[test]
    fn the_commands_that_scripts_rely_on_parse() {
        for line in [
            "policy apply policy.toml",
            "policy show --version 2",
            "policy references case-folded",
            "policy confirm-restore --void-consents",
            "notice show chat",
            "notice shown v/1 --notice chat",
            "consent give v/1 --purpose marketing --notice chat --method checkbox",
            "consent withdraw v/1 --purpose marketing --urgent --wait destroyed",
            "subject set v/1 ip=203.0.113.77",
            "subject get v/1",
            "subject restrict v/1",
            "subject lift v/1 --informed",
            "subject link v/1 p/1",
            "subject rectify --ref t-1 --seq 2 --text corrected",
            "hold place --subject v/1 --ground legal-claims --review 2030-01-31",
            "hold release 0e",
            "case open v/1 --kind access --received 2026-01-31",
            "case close 0e --outcome refused --ground unfounded",
        ] {
            assert!(parses(line), "{line}");
        }
    }

    #[test]
    fn incomplete_or_ambiguous_commands_are_rejected() {
        for line in [
            "consent give v/1 --purpose marketing --notice chat",
            "subject set v/1",
            "hold place --ground legal-claims --review 2030-01-31",
            "hold place --subject v/1 --ref t-1 --ground legal-claims --review 2030-01-31",
            "hold place --subject v/1 --ground legal-claims",
            "case open v/1 --kind objection",
            "policy references exact",
        ] {
            assert!(!parses(line), "{line}");
        }
    }
}
