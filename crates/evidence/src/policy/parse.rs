//! Parses a policy file line by line (tlog-policy, *Policy file syntax and structure*).

use super::{
    ATTESTATIONS_ONLY_LINE, Definition, DefinitionKind, GROUPS_MAX, LOGS_MAX, Log, POLICY_BYTES_MAX, Policy,
    PolicyError, PolicyLineError, WITNESSES_MAX, WitnessKey,
};
use crate::encoding::decimal;
use crate::key::{SignatureType, VerifierKey};

/// The name of the quorum that requires no cosignature.
const NONE: &str = "none";

type LineResult<T = ()> = Result<T, PolicyLineError>;

pub(super) fn policy(bytes: &[u8], sha256: [u8; 32]) -> Result<Policy, PolicyError> {
    if bytes.len() > POLICY_BYTES_MAX {
        return Err(PolicyError::TooLong);
    }
    let text = std::str::from_utf8(bytes).map_err(|_| PolicyError::NotText)?;
    let allowed = |byte: u8| byte == b'\t' || byte == b'\n' || (byte >= b' ' && byte != 0x7f);
    let lines = text.strip_suffix('\n').filter(|_| text.bytes().all(allowed));
    let mut parser = PolicyParser::default();
    for (line, text) in (1..).zip(lines.ok_or(PolicyError::NotText)?.split('\n')) {
        parser
            .line(text)
            .map_err(|error| PolicyError::Line { line, error })?;
    }
    Ok(Policy {
        quorum: parser.quorum.ok_or(PolicyError::NoQuorum)?,
        logs: parser.logs,
        witnesses: parser.witnesses,
        definitions: parser.definitions,
        attestations_only: parser.attestations_only,
        sha256,
    })
}

/// The parser state after the lines so far.
#[derive(Default)]
struct PolicyParser {
    logs: Vec<Log>,
    witnesses: Vec<WitnessKey>,
    definitions: Vec<Definition>,
    /// The indexes in `definitions` that are members of a group.
    members: Vec<usize>,
    quorum: Option<Option<usize>>,
    attestations_only: bool,
}

impl PolicyParser {
    fn line(&mut self, line: &str) -> LineResult {
        self.attestations_only |= line == ATTESTATIONS_ONLY_LINE;
        let mut tokens = line.split([' ', '\t']).filter(|token| !token.is_empty());
        let Some(keyword) = tokens.next().filter(|token| !token.starts_with('#')) else {
            return Ok(());
        };
        let tokens: Vec<&str> = tokens.collect();
        match (keyword, &tokens[..]) {
            ("log", [key]) => self.log(key, None),
            ("log", [key, url]) => self.log(key, Some(url)),
            ("witness", [name, key]) => self.witness(name, key, None),
            ("witness", [name, key, url]) => self.witness(name, key, Some(url)),
            ("group", [name, threshold, members @ ..]) => self.group(name, threshold, members),
            ("quorum", [name]) => self.quorum(name),
            ("log" | "witness" | "group" | "quorum", _) => Err(PolicyLineError::Words),
            _ => Err(PolicyLineError::Keyword),
        }
    }

    fn log(&mut self, key: &str, url: Option<&str>) -> LineResult {
        let key = self.new_key(key, SignatureType::Ed25519)?;
        let url = url.map(str::to_owned);
        push(&mut self.logs, Log { key, url }, LOGS_MAX)
    }

    fn witness(&mut self, name: &str, key: &str, url: Option<&str>) -> LineResult {
        let key = self.new_key(key, SignatureType::Cosignature)?;
        self.define(name, DefinitionKind::Witness(self.witnesses.len()))?;
        let witness = WitnessKey {
            name: name.to_owned(),
            key,
            url: url.map(str::to_owned),
        };
        push(&mut self.witnesses, witness, WITNESSES_MAX)
    }

    fn group(&mut self, name: &str, threshold: &str, members: &[&str]) -> LineResult {
        let groups = self.definitions.len() - self.witnesses.len();
        if groups == GROUPS_MAX {
            return Err(PolicyLineError::TooMany);
        }
        let threshold = match threshold {
            "all" => Some(members.len()),
            "any" => Some(1),
            number => decimal(number).and_then(|number| usize::try_from(number).ok()),
        };
        let threshold = threshold.filter(|threshold| (1..=members.len()).contains(threshold));
        let threshold = threshold.ok_or(PolicyLineError::Threshold)?;
        let mut indexes = Vec::with_capacity(members.len());
        for member in members {
            let index = self.index_of(member)?;
            if self.members.contains(&index) {
                return Err(PolicyLineError::MemberTwice);
            }
            self.members.push(index);
            indexes.push(index);
        }
        let members = indexes;
        self.define(name, DefinitionKind::Group { threshold, members })
    }

    fn quorum(&mut self, name: &str) -> LineResult {
        let quorum = if name == NONE {
            None
        } else {
            Some(self.index_of(name)?)
        };
        match self.quorum.replace(quorum) {
            None => Ok(()),
            Some(_) => Err(PolicyLineError::SecondQuorum),
        }
    }

    /// Parses a key that no earlier line has. A repeated key would count twice or act in two roles.
    fn new_key(&self, key: &str, kind: SignatureType) -> LineResult<VerifierKey> {
        let key = VerifierKey::parse(key)?;
        if key.signature_type() != kind {
            return Err(PolicyLineError::KeyType);
        }
        let logs = self.logs.iter().map(|log| &log.key);
        let mut keys = logs.chain(self.witnesses.iter().map(|witness| &witness.key));
        if keys.any(|other| other.public_key() == key.public_key()) {
            return Err(PolicyLineError::KeyTwice);
        }
        Ok(key)
    }

    fn define(&mut self, name: &str, kind: DefinitionKind) -> LineResult {
        if name == NONE || self.index_of(name).is_ok() {
            return Err(PolicyLineError::NameTaken);
        }
        let name = name.to_owned();
        self.definitions.push(Definition { name, kind });
        Ok(())
    }

    fn index_of(&self, name: &str) -> LineResult<usize> {
        let index = self
            .definitions
            .iter()
            .position(|definition| definition.name == name);
        index.ok_or(PolicyLineError::NameUnknown)
    }
}

fn push<T>(list: &mut Vec<T>, item: T, max: usize) -> LineResult {
    if list.len() == max {
        return Err(PolicyLineError::TooMany);
    }
    list.push(item);
    Ok(())
}
