//! The command that revokes the credential that a breach names.

use eunoe_cli_common::output::printable;
use eunoe_client::accountability_types::{Breach, BreachScope};
use eunoe_types::Role;
use serde_json::{Value, json};

/// The most exact revocation that a breach allows.
pub struct Revocation {
    /// The command line for an operator. Words in capitals are placeholders if `note` explains them.
    pub command: String,
    /// What the operator must add or know.
    pub note: &'static str,
}

const OF_TOKENS: &str = "Also end the person's sessions at the identity provider.";
const OF_UNNAMED_READER: &str =
    "SUBJECT is the reference that the breach was opened with, which it does not store.";
const OF_PEOPLE: &str =
    "A role does not identify a token. Run this for each SUBJECT whose token is compromised.";
const OF_ROLE: &str = "A role does not identify a key. Run this with each certificate FILE that was issued with \
     this role, for this tenant or for all, and may be compromised. For a token, use --token-subject.";
const OF_RECIPIENT: &str = "This covers tokens. A name does not identify a key, so also revoke each certificate \
     that was issued under this name with --certificate FILE.";
const OF_NODE: &str = "This is the key that the node had when the breach was opened.";
const OF_UNKNOWN_KEY: &str = "FILE is the certificate that the node had during the breach.";

impl Revocation {
    /// Returns `None` if no credential is compromised. `reader` is the reference of the breach's reader, which
    /// only the caller who opens it has.
    pub fn of(breach: &Breach, reader: Option<&str>) -> Option<Self> {
        let certificate = || "--certificate FILE".to_owned();
        let any_subject = || "--token-subject SUBJECT".to_owned();
        let role = breach.reader.as_ref().and_then(|it| Role::from_name(&it.role));
        let (option, note) = match (breach.scope(), reader) {
            (BreachScope::Reader, Some(name)) => (argument("--token-subject", name), OF_TOKENS),
            (BreachScope::Reader, None) => (any_subject(), OF_UNNAMED_READER),
            // These roles act only with a token.
            (BreachScope::Role, _) if matches!(role, Some(Role::Agent | Role::Subject)) => {
                (any_subject(), OF_PEOPLE)
            }
            (BreachScope::Role, _) => (certificate(), OF_ROLE),
            (BreachScope::Recipient, _) => (argument("--token-subject", &breach.recipient), OF_RECIPIENT),
            (BreachScope::Node, _) if breach.node_key_sha256.is_empty() => (certificate(), OF_UNKNOWN_KEY),
            (BreachScope::Node, _) => (argument("--key-sha256", &breach.node_key_sha256), OF_NODE),
            (BreachScope::Storage | BreachScope::Unspecified, _) => return None,
        };
        let command = format!("eunoe cluster revoke {option}");
        Some(Self { command, note })
    }

    pub(super) fn json(&self) -> Value {
        json!({"command": self.command, "note": self.note})
    }

    /// Formats it for a terminal, with the command on a line of its own.
    pub fn text(&self) -> String {
        format!(
            "To revoke the credential, an operator runs:\n  {}\n{}",
            self.command, self.note
        )
    }
}

/// Formats an option so that a shell passes its value unchanged, and a terminal can print it.
fn argument(name: &str, value: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:@+,".contains(&byte);
    let word = if !value.is_empty() && value.bytes().all(is_plain) {
        value.to_owned()
    } else if printable(value) == value && !value.chars().any(char::is_control) {
        format!("'{}'", value.replace('\'', r"'\''"))
    } else {
        let escaped: Vec<String> = value.bytes().map(|byte| format!("\\x{byte:02x}")).collect();
        format!("$'{}'", escaped.concat())
    };
    // A separate word that starts with a hyphen would be another option.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("{name}{separator}{word}")
}

#[cfg(test)]
mod tests {
    use eunoe_client::accountability_types::Accessor;

    use super::*;

    #[test]
    fn a_value_is_one_word_for_a_shell() {
        for (value, expected) in [
            ("agent/7", "--o agent/7"),
            ("a b;$(id)", "--o 'a b;$(id)'"),
            ("o'neil", r"--o 'o'\''neil'"),
            ("--help", "--o=--help"),
            ("a\n'", r"--o $'\x61\x0a\x27'"),
        ] {
            assert_eq!(argument("--o", value), expected);
        }
    }

    #[test]
    fn each_scope_gets_the_most_exact_command() {
        for (scope, role, key, reader, expected) in [
            (
                BreachScope::Reader,
                "",
                "",
                Some("ute"),
                Some("--token-subject ute"),
            ),
            (BreachScope::Reader, "", "", None, Some("--token-subject SUBJECT")),
            (
                BreachScope::Role,
                "agent",
                "",
                None,
                Some("--token-subject SUBJECT"),
            ),
            (
                BreachScope::Role,
                "platform",
                "",
                None,
                Some("--certificate FILE"),
            ),
            (BreachScope::Recipient, "", "", None, Some("--token-subject crm")),
            (BreachScope::Node, "", "0d", None, Some("--key-sha256 0d")),
            (BreachScope::Node, "", "", None, Some("--certificate FILE")),
            (BreachScope::Storage, "", "", None, None),
        ] {
            let breach = Breach {
                scope: scope.into(),
                reader: Some(Accessor {
                    role: role.to_owned(),
                    ..Default::default()
                }),
                recipient: "crm".to_owned(),
                node_key_sha256: key.to_owned(),
                ..Default::default()
            };
            assert_eq!(
                Revocation::of(&breach, reader).map(|it| it.command),
                expected.map(|option| format!("eunoe cluster revoke {option}"))
            );
        }
    }
}
