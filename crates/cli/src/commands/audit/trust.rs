//! `eunoe audit trust`: who could issue which credentials, and when.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::millis;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::Client;
use eunoe_client::audit_types::ListAuditEventsRequest;
use eunoe_types::Role;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::events::Period;

/// Arguments of `eunoe audit trust`.
#[derive(clap::Args)]
pub(crate) struct TrustArgs {
    /// Print only the issuers and authorities that could issue a credential with this role
    #[arg(long, value_name = "ROLE", value_parser = role)]
    issuing: Option<Role>,
    #[command(flatten)]
    period: Period,
}

fn role(name: &str) -> Result<Role, &'static str> {
    Role::from_name(name).ok_or("expected platform, agent, subject, dpo, auditor, operator or recipient")
}

/// An issuer or an authority with its grant and its keys, or a node's `[audit]` settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Source {
    kind: String,
    id: String,
    values: BTreeMap<String, String>,
}

/// A time in which some nodes trusted a source.
#[derive(Debug, PartialEq, Eq)]
struct Trusted {
    source: Source,
    nodes: BTreeSet<u64>,
    from: Timestamp,
    /// `None` if no end is recorded.
    until: Option<Timestamp>,
}

fn parse(line: &str) -> Option<Trusted> {
    let keys: BTreeMap<String, Value> = serde_json::from_str(line).ok()?;
    let text = |key: &str| keys.get(key)?.as_str();
    let values = keys.iter().filter_map(|(key, value)| {
        Some((
            key.strip_prefix("eunoe.values.")?.to_owned(),
            value.as_str()?.to_owned(),
        ))
    });
    Some(Trusted {
        source: Source {
            kind: text("eunoe.object.type")?.to_owned(),
            id: text("eunoe.object.id")?.to_owned(),
            values: values.collect(),
        },
        nodes: [text("service.node.name")?.parse().ok()?].into(),
        from: text("@timestamp")?.parse().ok()?,
        until: None,
    })
}

/// Ends each record at its node's next one. A node records its whole state each time, starting with its settings.
fn with_ends(mut records: Vec<Trusted>) -> Vec<Trusted> {
    let mut next_of_node = BTreeMap::new();
    for record in records.iter_mut().rev() {
        record.until = next_of_node.get(&record.nodes).copied();
        if record.source.kind == "settings" {
            next_of_node.insert(record.nodes.clone(), record.from);
        }
    }
    records
}

/// Joins the records of one source and one `group` that overlap or follow each other.
fn joined<Group: Ord>(mut records: Vec<Trusted>, group: impl Fn(&Trusted) -> Group) -> Vec<Trusted> {
    records.sort_by_cached_key(|record| (record.source.clone(), group(record), record.from));
    records.dedup_by(|later, earlier| {
        let continues = later.source == earlier.source
            && group(later) == group(earlier)
            && earlier.until.is_none_or(|end| end >= later.from);
        if continues {
            earlier.nodes.append(&mut later.nodes);
            earlier.until = earlier.until.zip(later.until).map(|(one, other)| one.max(other));
        }
        continues
    });
    records
}

impl TrustArgs {
    /// Returns the periods that reach into the selected one. Each is whole: a node records a source again whenever
    /// another one changes, and that is neither its start nor its end.
    fn periods(&self, records: Vec<Trusted>) -> Vec<Trusted> {
        let mut of_each_node = joined(with_ends(records), |record| record.nodes.clone());
        of_each_node.retain(|record| self.selects(record));
        joined(of_each_node, |_| ())
    }

    fn selects(&self, record: &Trusted) -> bool {
        let roles = record.source.values.get("roles").map_or("", String::as_str);
        let has_ended = |since| record.until.is_some_and(|end| end.as_millisecond() <= since);
        self.issuing
            .is_none_or(|role| roles.split(' ').any(|name| name == role.name()))
            && !self.period.since.as_ref().map(millis).is_some_and(has_ended)
            && self
                .period
                .until
                .as_ref()
                .is_none_or(|until| record.from.as_millisecond() < millis(until))
    }
}

fn as_json(trusted: &Trusted) -> Value {
    json!({
        "kind": trusted.source.kind,
        "id": trusted.source.id,
        "values": trusted.source.values,
        "nodes": trusted.nodes,
        "from_ms": trusted.from.as_millisecond(),
        "until_ms": trusted.until.map(Timestamp::as_millisecond),
    })
}

fn as_text(trusted: &Trusted) -> String {
    let Source { kind, id, values } = &trusted.source;
    let until = trusted
        .until
        .map_or_else(|| "with no recorded end".to_owned(), |end| format!("to {end:.0}"));
    let nodes = Vec::from_iter(trusted.nodes.iter().map(u64::to_string)).join(", ");
    let mut lines = vec![printable(&format!(
        "{kind} {id}  from {:.0} {until}, on nodes {nodes}",
        trusted.from
    ))];
    let set = values.iter().filter(|(_, text)| !text.is_empty());
    lines.extend(set.map(|(name, text)| printable(&format!("  {name}: {text}"))));
    lines.join("\n")
}

/// Returns a warning for each node whose records do not reach back to the start of the period.
fn gaps(records: &[Trusted], since_ms: Option<i64>) -> Vec<String> {
    let mut first_of_node = BTreeMap::new();
    for record in records {
        for node in &record.nodes {
            first_of_node.entry(*node).or_insert(record.from);
        }
    }
    if first_of_node.is_empty() {
        return vec!["no trust is recorded".to_owned()];
    }
    first_of_node.retain(|_, first| since_ms.is_some_and(|since| since < first.as_millisecond()));
    let warning = |(node, first)| format!("nothing is recorded of node {node} before {first:.0}");
    first_of_node.into_iter().map(warning).collect()
}

pub(super) async fn print(global: &Global, client: &Client, args: TrustArgs) -> Result<(), Failure> {
    args.period.check()?;
    // A record from before the period can still hold in it, and a later one ends it.
    let mut request = ListAuditEventsRequest {
        tenant: global.tenant.clone().unwrap_or_default(),
        action: "Trust".to_owned(),
        ..ListAuditEventsRequest::default()
    };
    let mut records = Vec::new();
    loop {
        let page = client.audit().events(request.clone()).await?;
        for line in &page.events {
            records
                .push(parse(line).ok_or_else(|| Failure::local("the cluster returned a malformed event"))?);
        }
        request.after = page.cursor;
        if !page.has_more {
            break;
        }
    }
    for warning in gaps(&records, args.period.since.as_ref().map(millis)) {
        output::warn(global.output, &warning);
    }
    for trusted in args.periods(records) {
        output::result(global.output, &as_json(&trusted), || as_text(&trusted))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(day: u8) -> String {
        format!("2027-03-{day:02}T00:00:00Z")
    }

    /// Node 1 trusts `partner` from the 5th to the 9th. Node 2 does so from the 6th on.
    fn records() -> Vec<Trusted> {
        let states: [(u64, u8, &[&str]); 5] = [
            (1, 1, &["staff"]),
            (2, 2, &["staff"]),
            (1, 5, &["staff", "partner"]),
            (2, 6, &["staff", "partner"]),
            (1, 9, &["staff"]),
        ];
        let mut records = Vec::new();
        for (node, at, issuers) in states {
            let sources = [("settings", &"audit")].into_iter();
            for (kind, id) in sources.chain(issuers.iter().map(|id| ("issuer", id))) {
                let event = json!({
                    "@timestamp": day(at),
                    "service.node.name": node.to_string(),
                    "eunoe.object.type": kind,
                    "eunoe.object.id": id,
                    "eunoe.values.roles": if kind == "issuer" { "dpo agent" } else { "" },
                });
                records.push(parse(&event.to_string()).unwrap());
            }
        }
        records
    }

    fn periods(role: Role, since: u8, until: u8) -> Vec<Trusted> {
        let args = TrustArgs {
            issuing: Some(role),
            period: Period {
                since: day(since).parse().ok(),
                until: day(until).parse().ok(),
            },
        };
        args.periods(records())
    }

    fn answer(role: Role, since: u8, until: u8) -> Vec<(String, Vec<u64>)> {
        let rows = periods(role, since, until).into_iter();
        rows.map(|it| (it.source.id, Vec::from_iter(it.nodes))).collect()
    }

    #[test]
    fn a_source_counts_on_each_node_until_that_nodes_next_record() {
        let staff = ("staff".to_owned(), vec![1, 2]);
        let partner = |nodes: &[u64]| ("partner".to_owned(), nodes.to_vec());
        assert_eq!(answer(Role::Dpo, 3, 5), std::slice::from_ref(&staff));
        assert_eq!(answer(Role::Dpo, 7, 8), [partner(&[1, 2]), staff.clone()]);
        assert_eq!(answer(Role::Dpo, 9, 20), [partner(&[2]), staff]);
        assert_eq!(answer(Role::Operator, 1, 20), []);
    }

    #[test]
    fn a_change_of_another_source_neither_starts_nor_ends_a_period() {
        for (since, until) in [(3, 4), (7, 8)] {
            let staff = periods(Role::Dpo, since, until).pop().unwrap();
            assert_eq!(staff.source.id, "staff");
            assert_eq!((staff.from, staff.until), (day(1).parse().unwrap(), None));
        }
    }

    #[test]
    fn a_period_before_a_nodes_first_record_gets_a_warning() {
        let since = day(1).parse::<Timestamp>().unwrap().as_millisecond();
        assert_eq!(
            gaps(&records(), Some(since)),
            [format!("nothing is recorded of node 2 before {}", day(2))]
        );
        assert_eq!(gaps(&[], None).len(), 1);
    }
}
