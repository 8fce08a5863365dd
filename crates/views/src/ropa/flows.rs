//! The data-flow map as a graph, for JSON and for a terminal.

use std::collections::BTreeSet;

use eunoe_cli_common::output::printable;
use eunoe_client::accountability_types::RecordOfProcessing;
use eunoe_client::types::Purpose;
use serde_json::{Value, json};

use super::json::location;
use super::terms::{self, Transfer};
use crate::page::country;
use crate::page::wording::listed;
use crate::policy::basis;

const CLUSTER: &str = "cluster";

/// Parties and purposes, and the flows of data between them.
#[derive(Default)]
pub(crate) struct Graph {
    nodes: Vec<Value>,
    edges: Vec<Value>,
    /// The flows in words.
    lines: Vec<String>,
}

impl Graph {
    pub(crate) fn of(record: &RecordOfProcessing) -> Self {
        let mut graph = Self::default();
        let categories: BTreeSet<String> = record.purposes.iter().flat_map(subjects).collect();
        for name in categories {
            let node = json!({"id": format!("subjects:{name}"), "kind": "subjects", "label": name});
            graph.nodes.push(node);
        }
        for purpose in &record.purposes {
            graph.add_purpose(purpose);
        }
        graph.add_cluster(record);
        graph.add_recipients(record);
        graph.add_readers(record);
        graph
    }

    pub(crate) fn json(&self) -> Value {
        json!({"nodes": self.nodes, "edges": self.edges})
    }

    /// Returns one flow on each line.
    pub(crate) fn text(&self) -> String {
        self.lines.join("\n")
    }

    fn add_edge(&mut self, from: &str, to: &str, purposes: &[String]) {
        self.edges
            .push(json!({"from": from, "to": to, "purposes": purposes}));
    }

    fn add_line(&mut self, line: &str) {
        self.lines.push(printable(line));
    }

    fn add_purpose(&mut self, purpose: &Purpose) {
        let name = &purpose.name;
        let people = subjects(purpose);
        let id = format!("purpose:{name}");
        let own = std::slice::from_ref(name);
        self.nodes.push(json!({
            "id": id, "kind": "purpose", "label": name, "basis": basis(purpose),
            "categories": purpose.categories,
        }));
        for category in &people {
            self.add_edge(&format!("subjects:{category}"), &id, own);
        }
        self.add_edge(&id, CLUSTER, own);
        let people = listed(&people);
        let data = listed(&purpose.categories);
        self.add_line(&format!(
            "data subjects ({people}) -> purpose {name} -> cluster: {data}"
        ));
    }

    fn add_cluster(&mut self, record: &RecordOfProcessing) {
        let locations: Vec<Value> = record.locations.iter().map(location).collect();
        self.nodes.push(json!({
            "id": CLUSTER, "kind": "cluster", "label": "Eunoe cluster", "locations": locations,
        }));
        for one in &record.locations {
            let country = country::name(&one.country);
            self.add_line(&format!("cluster -> {} at {}, {country}", one.kind, one.site));
        }
    }

    fn add_recipients(&mut self, record: &RecordOfProcessing) {
        for disclosure in &record.disclosures {
            let recipient = disclosure.recipient.clone().unwrap_or_default();
            let name = &recipient.name;
            let transfer = Transfer::to_recipient(disclosure);
            let id = format!("recipient:{name}");
            self.nodes
                .push(party(&id, "recipient", name, &recipient.country, &transfer));
            // A recipient that no purpose names receives nothing.
            if !disclosure.purposes.is_empty() {
                self.add_edge(CLUSTER, &id, &disclosure.purposes);
                let place = place(&recipient.country, &transfer);
                let purposes = listed(&disclosure.purposes);
                self.add_line(&format!(
                    "cluster -> recipient {name}, {place}; purposes: {purposes}"
                ));
            }
        }
    }

    fn add_readers(&mut self, record: &RecordOfProcessing) {
        for group in &record.readers {
            let name = terms::readers(&group.role);
            let transfer = Transfer::to_readers(group);
            let id = format!("readers:{}:{}", group.role, group.country);
            self.nodes
                .push(party(&id, "readers", &name, &group.country, &transfer));
            self.add_edge(CLUSTER, &id, &[]);
            let count = group.readers;
            let place = place(&group.country, &transfer);
            self.add_line(&format!("cluster -> readers: {name} ({count}), {place}"));
        }
    }
}

/// Returns the categories of people of a purpose, sorted, or one that stands for all if it declares none.
pub(super) fn subjects(purpose: &Purpose) -> Vec<String> {
    let mut categories: BTreeSet<String> = purpose.subject_categories.iter().cloned().collect();
    if categories.is_empty() {
        categories.insert("category not declared".to_owned());
    }
    categories.into_iter().collect()
}

fn party(id: &str, kind: &str, label: &str, country: &str, transfer: &Transfer) -> Value {
    let safeguard = match *transfer {
        Transfer::Safeguarded(safeguard) => Some(safeguard),
        Transfer::Absent | Transfer::Unprotected => None,
    };
    json!({
        "id": id, "kind": kind, "label": label, "country": country,
        "third_country": transfer.safeguard().is_some(), "safeguard": safeguard,
    })
}

fn place(code: &str, transfer: &Transfer) -> String {
    match transfer.safeguard() {
        Some(safeguard) => format!("{}, THIRD COUNTRY: {safeguard}", country::name(code)),
        None if code.is_empty() => "country not declared".to_owned(),
        None => country::name(code),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::record;
    use super::*;

    #[test]
    fn every_edge_joins_two_nodes_and_third_countries_are_marked() {
        let graph = Graph::of(&record("n", 3));
        let ids: BTreeSet<&str> = graph
            .nodes
            .iter()
            .map(|node| node["id"].as_str().unwrap())
            .collect();
        assert_eq!((ids.len(), graph.nodes.len(), graph.edges.len()), (9, 9, 10));
        for edge in &graph.edges {
            assert!(ids.contains(edge["from"].as_str().unwrap()), "{edge}");
            assert!(ids.contains(edge["to"].as_str().unwrap()), "{edge}");
        }
        let line = "cluster -> recipient n2, India (IN), THIRD COUNTRY: no transfer instrument; purposes: n2";
        assert!(graph.text().lines().any(|one| one == line), "{}", graph.text());
    }
}
