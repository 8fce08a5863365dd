//! The texts by which earlier releases identified an alarm in the monitor's state. They serve only to
//! recognise those alarms, and must not change.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::output::printable;
use eunoe_evidence::merkle::Hash;
use eunoe_evidence::{Alarm, AttestationError, JsonError, LogKeyError, Problem};

/// Returns the text that an earlier release stored for this alarm. A fork has a `root`.
pub(super) fn old_text(alarm: &Alarm, root: Option<&Hash>) -> String {
    let text = format!("entry {}: {}", alarm.index, problem_text(&alarm.problem));
    printable(&match root {
        Some(root) => format!("{text}; here their root begins with {}", hex(&root[..8])),
        None => text,
    })
}

fn problem_text(problem: &Problem) -> String {
    let of_key = |key: &[u8; 32], rest: &str| format!("the key of commitment {} {rest}", hex(key));
    match problem {
        Problem::Malformed(error) => json_text(error),
        Problem::NoGenesis => "the log has not begun with its genesis".to_owned(),
        Problem::SecondGenesis => "a second genesis".to_owned(),
        Problem::OtherRealm => "a genesis of another realm than the log is named after".to_owned(),
        Problem::WrongEpoch { said, wanted } => format!("epoch {said} where {wanted} is due"),
        Problem::LogKey(error) => log_key_text(*error),
        Problem::CreatedTwice(key) => of_key(key, "is made for the second time"),
        Problem::Returned(key) => of_key(key, "was erased, and appears again"),
        Problem::ErasedTwice(key) => of_key(key, "is erased for the second time"),
        Problem::NotAskedFor(key) => of_key(key, "is erased, and nobody asked for that"),
        Problem::NeverCreated(key) => of_key(key, "was never made"),
        Problem::OtherKey(key) => format!("another key of commitment {} is erased than was made", hex(key)),
        Problem::SameKey(key) => of_key(key, "was made before, under another one"),
        Problem::SameRoot { epoch } => {
            format!("epoch {epoch} has a root that counted before, which nobody can have destroyed then")
        }
        Problem::NotRaised { said, version } => {
            format!("version {said} of the rules where {version} holds already")
        }
        Problem::EarlyDestroyed { said, shown } => format!(
            "keys before epoch {said} are called destroyed, but the entries show that only of those \
             before {shown}"
        ),
        Problem::EarlyFull { said, shown } => format!(
            "keys before epoch {said} are called destroyed by all, but the entries show that only of \
             those before {shown}"
        ),
        Problem::HiddenEvidence { said, shown } => format!(
            "keys made before epoch {shown} rest on evidence for a node that did not speak, but only \
             before {said} it is said"
        ),
        Problem::Forked { size } => format!(
            "the first {size} entries are others than those of a checkpoint that was seen: the log is forked"
        ),
        Problem::Lost { life, size, seen } => format!(
            "life {life} of the data goes on after entry {size} of the one before, of which {seen} were \
             seen: what those after it say, erasures among it, has to be done again"
        ),
        Problem::WrongLife { said, wanted } => {
            format!("life {said} of the data begins where {wanted} is due")
        }
        Problem::EarlyPurged { node, keys } => format!(
            "all files are called free of the first {keys} erased keys, and node {node} did not say so \
             of its own"
        ),
        Problem::WrongCount { said, shown } => {
            format!("{said} keys are said to be erased until here, and the entries show {shown}")
        }
        Problem::AttestedWithoutKey { node } => {
            format!("node {node} speaks, and nothing says what its key is")
        }
        Problem::Forged { node, error } => format!("a word of node {node}: {}", attestation_text(*error)),
        Problem::AttestedAhead { node } => format!("node {node} attests for an epoch that has not begun"),
        Problem::NoSuchLease { node } => format!(
            "the end of a lease that node {node} did not have, or that was not waited for long enough"
        ),
        Problem::NotAdmitted { node } => {
            format!("node {node} is given a root or a share and is not admitted")
        }
        Problem::Retired { node } => {
            format!("node {node} is given a root or a share after it ceased to hold any for good")
        }
        Problem::Unnamed { node, epoch } => format!(
            "node {node} was given the root of epoch {epoch}, and is not in the list of those who were"
        ),
        Problem::VaultRolledBack { node, epoch } => {
            format!("a share of epoch {epoch} came back in the vault of node {node}")
        }
    }
}

fn log_key_text(error: LogKeyError) -> String {
    match error {
        LogKeyError::Unsigned(error) => format!(
            "it names a key of the log that the one before did not: {}",
            attestation_text(error)
        ),
        LogKeyError::TooMany => "it names one more key of the log than the limit".to_owned(),
    }
}

fn attestation_text(error: AttestationError) -> &'static str {
    match error {
        AttestationError::NoKey => "no earlier entry says what the key is",
        AttestationError::Key => "the key is none",
        AttestationError::Signature => "the signature is not of the key",
        AttestationError::OtherKey => "the node has another key already",
        AttestationError::SharedKey => "another node has the same key",
        AttestationError::FormerLife => "the node is one of a former life of the data",
    }
}

fn json_text(error: &JsonError) -> String {
    match error {
        JsonError::TooLong => "JSON longer than the limit".to_owned(),
        JsonError::Syntax { at } => format!("byte {at} of the JSON is not what canonical JSON has there"),
        JsonError::Number { at } => {
            format!("the number at byte {at} of the JSON has a leading zero or is too large")
        }
        JsonError::Text { at } => {
            format!("byte {at} of the JSON is not printable ASCII that stands for itself")
        }
        JsonError::Order { name } => format!("the field {name:?} is repeated or out of order"),
        JsonError::Depth => "JSON nested deeper than the limit".to_owned(),
        JsonError::Missing { name } => format!("no field {name:?}"),
        JsonError::Type { name, wanted } => format!("the field {name:?} is not {wanted}"),
        JsonError::Unknown { name } => format!("an unknown field {name:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_are_those_that_were_stored() {
        let error = AttestationError::FormerLife;
        let life = 2;
        let size = 5;
        let seen = 7;
        for (problem, text) in [
            (
                Problem::Forged { node: 2, error },
                "entry 5: a word of node 2: the node is one of a former life of the data",
            ),
            (
                Problem::LogKey(LogKeyError::Unsigned(AttestationError::Key)),
                "entry 5: it names a key of the log that the one before did not: the key is none",
            ),
            (
                Problem::Lost { life, size, seen },
                "entry 5: life 2 of the data goes on after entry 5 of the one before, of which 7 were seen: \
                 what those after it say, erasures among it, has to be done again",
            ),
            (
                Problem::Returned([0xab; 32]),
                "entry 5: the key of commitment \
                 abababababababababababababababababababababababababababababababab \
                 was erased, and appears again",
            ),
        ] {
            assert_eq!(old_text(&Alarm { index: 5, problem }, None), text);
        }
    }
}
