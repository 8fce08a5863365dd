//! Finds the account of a Chatwoot record. Each account numbers its conversations from 1, and a page of messages
//! does not name its account.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::{contact, is_message};
use crate::formats::fields;
use crate::place::{Malformed, malformed};

/// The accounts that the whole input names.
#[derive(Default)]
pub(crate) struct Accounts {
    all: BTreeSet<String>,
    /// By the conversation's id.
    conversations: HashMap<String, Vec<Clues>>,
}

/// What a record states about its conversation.
#[derive(PartialEq, Eq)]
struct Clues {
    account: Option<String>,
    inbox: Option<u64>,
    contact: Option<u64>,
}

impl Accounts {
    /// Remembers the account that a record names.
    pub(crate) fn add(&mut self, record: &Value) {
        if let Ok((Some(id), clues)) = read(record)
            && let Some(account) = &clues.account
        {
            self.all.insert(account.clone());
            let known = self.conversations.entry(id).or_default();
            if !known.contains(&clues) {
                known.push(clues);
            }
        }
    }

    /// Returns the conversation's reference. `last` is the account that the same file named last.
    pub(crate) fn reference(&self, record: &Value, last: &mut Option<String>) -> Result<String, Malformed> {
        let (id, clues) = read(record)?;
        let Some(id) = id else {
            // Paging ends with an empty page, which is left out as a conversation without messages.
            return Ok("chatwoot/empty".to_owned());
        };
        if clues.account.is_some() {
            last.clone_from(&clues.account);
        }
        let known = self.conversations.get(&id).into_iter().flatten();
        let fitting = known.filter(|known| known.agrees_with(&clues));
        let fitting: BTreeSet<&String> = fitting.filter_map(|known| known.account.as_ref()).collect();
        let only_fitting = fitting.first().copied().filter(|_| fitting.len() == 1);
        let only = self.all.first().filter(|_| self.all.len() == 1);
        match clues.account.as_ref().or(only_fitting).or(only).or(last.as_ref()) {
            Some(account) => Ok(format!("chatwoot/{account}/{id}")),
            None if self.all.is_empty() => Ok(format!("chatwoot/{id}")),
            None => Err(malformed(
                "account_id",
                "is missing, and the input has several accounts: import each account separately",
            )),
        }
    }
}

impl Clues {
    fn agrees_with(&self, other: &Self) -> bool {
        let agree =
            |one: Option<u64>, other: Option<u64>| one.zip(other).is_none_or(|(one, other)| one == other);
        agree(self.inbox, other.inbox) && agree(self.contact, other.contact)
    }
}

/// Returns the conversation's id, which an empty page lacks, and the clues.
fn read(record: &Value) -> Result<(Option<String>, Clues), Malformed> {
    let message = record.pointer("/payload/0").unwrap_or(record);
    let named = [
        &message["account_id"],
        &message["account"]["id"],
        &record["messages"][0]["account_id"],
    ];
    let named = named.into_iter().find(|id| !id.is_null());
    let clues = Clues {
        account: fields::id(named.unwrap_or(&Value::Null), "account_id")?,
        inbox: message["inbox_id"].as_u64(),
        contact: contact(record).as_u64(),
    };
    let id = if is_message(message) {
        let id = message
            .get("conversation_id")
            .unwrap_or(&message["conversation"]["id"]);
        Some(fields::id(id, "conversation_id")?.ok_or_else(|| fields::missing("conversation_id"))?)
    } else if record["payload"].as_array().is_some_and(Vec::is_empty) {
        None
    } else {
        Some(fields::required_id(record)?)
    };
    Ok((id, clues))
}
