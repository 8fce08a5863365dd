//! An alarm as the monitor stores and reports it.

use std::collections::BTreeMap;

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::output::printable;
use eunoe_evidence::Alarm;
use eunoe_evidence::merkle::Hash;
use serde::Deserialize;
use serde_json::{Value, json};

const OPEN: &str = "open";
const ACKNOWLEDGED: &str = "acknowledged";

/// What identifies an alarm between runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) struct AlarmId {
    entry: u64,
    code: String,
    fields: BTreeMap<String, String>,
}

pub(super) struct StoredAlarm {
    pub(super) is_acknowledged: bool,
    /// `None` if an earlier release stored the alarm by its text, and no run has found it again since.
    pub(super) id: Option<AlarmId>,
    pub(super) message: String,
}

impl StoredAlarm {
    /// Creates an unacknowledged alarm. A fork has a `root`, the log's root hash up to the entry, which keeps
    /// an acknowledged fork from hiding another one at the same size.
    pub(super) fn new(alarm: &Alarm, root: Option<&Hash>) -> Self {
        let mut fields = alarm.problem.fields();
        let mut message = alarm.to_string();
        if let Some(root) = root {
            fields.push(("root", hex(root)));
            message = format!(
                "{message}; in this log their root hash starts with {}",
                hex(&root[..8])
            );
        }
        let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value));
        Self {
            is_acknowledged: false,
            id: Some(AlarmId {
                entry: alarm.index,
                code: alarm.problem.code().to_owned(),
                fields: fields.collect(),
            }),
            message: printable(&message),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        match &self.id {
            Some(id) => {
                json!({"entry": id.entry, "code": id.code, "fields": id.fields, "message": self.message})
            }
            None => json!({"code": "EARLIER_RELEASE", "message": self.message}),
        }
    }

    /// Returns the line of the state file: the status, then a JSON object, or the text if there is no id.
    pub(super) fn to_line(&self) -> String {
        let status = if self.is_acknowledged { ACKNOWLEDGED } else { OPEN };
        match self.id {
            Some(_) => format!("{status} {}\n", self.to_json()),
            None => format!("{status} {}\n", self.message),
        }
    }

    pub(super) fn parse(line: &str) -> Option<Self> {
        let (status, rest) = line.split_once(' ')?;
        let is_acknowledged = match status {
            OPEN => false,
            ACKNOWLEDGED => true,
            _ => return None,
        };
        let (id, message) = if rest.starts_with('{') {
            let object: Value = serde_json::from_str(rest).ok()?;
            let message = object.get("message")?.as_str()?.to_owned();
            (Some(serde_json::from_value::<AlarmId>(object).ok()?), message)
        } else {
            (None, rest.to_owned())
        };
        Some(Self {
            is_acknowledged,
            id,
            message,
        })
    }
}
