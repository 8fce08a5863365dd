//! Verifies a residency report and formats what it records. The JSON is a stable interface: fields may be
//! added, but never changed.

use std::collections::BTreeMap;

use eunoe_evidence::{
    Agreement, Approvals, Claims, Distance, Document, KeyChange, LAYERS, NodeHistory, Policy, Residency,
    ResidencyReport, SiteRecord, Suspended, Transfer,
};
use serde_json::{Value, json};

use crate::saved;
use crate::text::{hex, list, printable, time};
use crate::unproved::Unproved;

/// A residency report that is valid under a policy.
pub struct VerifiedResidency {
    /// The name of the log.
    pub origin: String,
    /// What the log records.
    pub residency: Residency,
    /// The log's signer and cosigners.
    pub agreement: Agreement,
    /// The countries that every site was checked to be in. Empty if that was not checked.
    countries: Vec<String>,
}

impl VerifiedResidency {
    /// Verifies a saved report. If `within` is set, the report must also show that each node is within that
    /// many kilometres of another.
    pub fn of(report: &[u8], policy: &Policy, within: Option<u64>) -> Result<Self, Unproved> {
        let report = ResidencyReport::parse(&saved::document(report));
        let report = report.map_err(|error| Unproved::new(error.clause(), error))?;
        let verified = report.verify(policy);
        let (residency, agreement) = verified.map_err(|error| Unproved::new(error.clause(), error))?;
        if let Some(km) = within {
            let shown = residency.require_within(km);
            shown.map_err(|error| Unproved::new("distance", error))?;
        }
        Ok(Self {
            origin: report.origin().to_owned(),
            residency,
            agreement,
            countries: Vec::new(),
        })
    }

    /// Also requires that no node or destination of data was ever outside these countries.
    pub fn only_in(self, countries: Vec<String>) -> Result<Self, Unproved> {
        let shown = self.residency.require_countries(&countries);
        shown.map_err(|error| Unproved::new("countries", error))?;
        Ok(Self { countries, ..self })
    }

    /// Formats the verdict for scripts.
    pub fn json(&self) -> Value {
        let mut json = as_json(&self.origin, &self.residency, &self.agreement);
        if !self.countries.is_empty() {
            json["only_in"] = json!(self.countries);
        }
        json
    }

    /// Formats the verdict for a terminal.
    pub fn text(&self) -> String {
        let text = as_text(&self.origin, &self.residency, &self.agreement);
        if self.countries.is_empty() {
            return text;
        }
        format!(
            "{text}\nchecked: the site of every node and destination, past or present, is in {}; not checked: where \
             clients read from",
            self.countries.join(" or ")
        )
    }
}

fn as_json(origin: &str, residency: &Residency, agreement: &Agreement) -> Value {
    let cosigners = agreement.cosigners.iter();
    let cosigners: Vec<&str> = cosigners.map(|cosigned| &*cosigned.name).collect();
    let sinks = residency.sinks.iter();
    let sinks: Vec<Value> = sinks
        .map(|sink| json!({"kind": sink.kind, "site": sink.site, "since_ms": sink.time_ms}))
        .collect();
    let layers = LAYERS.iter();
    let layers: BTreeMap<&str, Value> = layers
        .map(|layer| {
            (
                layer.id,
                json!({"shows": layer.shows, "does_not_show": layer.not}),
            )
        })
        .collect();
    json!({
        "valid": true,
        "origin": origin,
        "complete_until_ms": residency.until_ms,
        "until_cosigned": !agreement.cosigners.is_empty(),
        "placement_policy": residency.placement,
        "nodes": residency.nodes.iter().map(|(id, node)| node_json(id, node)).collect::<Vec<_>>(),
        "sites": residency.sites.iter().map(|(name, record)| site_json(name, record)).collect::<Vec<_>>(),
        "distances": residency.distances.iter().map(distance_json).collect::<Vec<_>>(),
        "distance_limit_km": residency.distance_limit.map(|(km, _)| km),
        "sinks": sinks,
        "restored": residency.restored,
        "transfers": residency.transfers.iter().map(transfer_json).collect::<Vec<_>>(),
        "reads": residency.reads,
        "cosigners": cosigners,
        "layers": layers,
    })
}

fn node_json(id: &u64, node: &NodeHistory) -> Value {
    let suspension = |one: &Suspended| {
        json!({
            "reason": one.reason,
            "evidence_sha256": hex(&one.evidence),
            "from_ms": one.from_ms,
            "until_ms": one.until.map(|(until, _)| until),
            "readmitted_on_sha256": one.until.map(|(_, evidence)| hex(&evidence)),
        })
    };
    let claims = |one: &Claims| {
        json!({
            "operator": one.operator,
            "provider": one.provider,
            "evidence_sha256": hex(&one.evidence),
            "said_ms": one.time_ms,
        })
    };
    let document = |one: &Document| {
        json!({
            "kind": one.kind,
            "evidence_sha256": hex(&one.evidence),
            "said_ms": one.time_ms,
        })
    };
    json!({
        "id": id,
        "site": node.site,
        "spki_sha256": hex(&node.spki_sha256),
        "key_changes": node.key_changes.iter().map(key_change_json).collect::<Vec<_>>(),
        "admitted_ms": node.admitted_ms,
        "judged_by": node.verdicts.as_ref().map(|verdicts| &verdicts.by),
        "judges": node.verdicts.as_ref().map(|verdicts| verdicts.of),
        "removed": node.is_removed,
        "suspended": node.is_suspended() && !node.is_removed,
        "suspensions": node.suspensions.iter().map(suspension).collect::<Vec<_>>(),
        "claims": node.claims.iter().map(claims).collect::<Vec<_>>(),
        "documents": node.documents.iter().map(document).collect::<Vec<_>>(),
    })
}

fn key_change_json(one: &KeyChange) -> Value {
    json!({
        "previous_spki_sha256": hex(&one.previous_spki_sha256),
        "spki_sha256": hex(&one.spki_sha256),
        "announced_ms": one.announced_ms,
        "used_ms": one.used_ms,
        "judged_by": one.verdicts.by,
        "judges": one.verdicts.of,
    })
}

fn key_change_text(one: &KeyChange) -> String {
    let key = hex(&one.spki_sha256);
    let announced = time(one.announced_ms);
    let Approvals { by, of } = &one.verdicts;
    let used = match one.used_ms {
        Some(used) => format!("used from {}", time(used)),
        None => "no use recorded".to_owned(),
    };
    let count = by.len();
    let by = list(by);
    format!("  new key {key} announced {announced}, {used}; {count} of {of} nodes approved it: {by}")
}

fn site_json(name: &str, record: &SiteRecord) -> Value {
    json!({
        "site": name,
        "coordinates": record.coordinates.to_string(),
        "evidence_sha256": hex(&record.evidence),
        "said_ms": record.time_ms,
    })
}

fn transfer_json(one: &Transfer) -> Value {
    json!({
        "country": one.country,
        "instrument": one.instrument,
        "evidence_sha256": hex(&one.evidence),
        "since_ms": one.time_ms,
    })
}

/// Describes the transfer instruments and the read counts by country.
fn transfers_text(residency: &Residency) -> impl Iterator<Item = String> {
    let transfers = residency.transfers.iter().map(|one| {
        let country = printable(&one.country);
        let instrument = printable(&one.instrument);
        let since = time(one.time_ms);
        let evidence = hex(&one.evidence);
        format!("clients in {country}  may read under {instrument} since {since}, evidence {evidence}")
    });
    let reads = residency.reads.iter().map(|(country, count)| match &**country {
        "none" => format!(
            "{count} reads by clients that declared no country: they are not counted as third-country reads"
        ),
        country => format!("{count} reads by clients in {}", printable(country)),
    });
    transfers.chain(reads)
}

fn distance_json(one: &Distance) -> Value {
    json!({
        "by": one.by,
        "node": one.peer,
        "round_trip_us": one.round_trip_us,
        "within_km": one.within_km,
        "data_round_trip_us": one.data.map(|data| data.round_trip_us),
        "data_within_km": one.data.map(|data| data.within_km),
        "sites_apart_km": one.apart_km,
        "too_near": one.is_too_near(),
        "said_ms": one.time_ms,
    })
}

/// Describes the site coordinates and the measured distance bounds between nodes.
fn distances_text(residency: &Residency) -> impl Iterator<Item = String> {
    let sites = residency.sites.iter().map(|(name, record)| {
        let name = printable(name);
        let evidence = hex(&record.evidence);
        format!("site {name}  at {}, evidence {evidence}", record.coordinates)
    });
    let distances = residency.distances.iter().map(|one| {
        let Distance {
            by,
            peer,
            round_trip_us,
            within_km,
            ..
        } = one;
        let claim = match one.apart_km {
            Some(apart) if one.is_too_near() => {
                format!("; IMPOSSIBLE: their sites are {apart} km apart")
            }
            Some(apart) => format!("; their sites are {apart} km apart"),
            None => String::new(),
        };
        let data = match one.data {
            Some(data) => format!(
                "its data is within {} km ({} us)",
                data.within_km, data.round_trip_us
            ),
            None => "its data's distance is NOT PROVEN".to_owned(),
        };
        format!(
            "node {peer}  responded to node {by} from within {within_km} km ({round_trip_us} us), \
             {data}{claim}, as of {}",
            time(one.time_ms)
        )
    });
    sites.chain(distances)
}

fn node_text(id: &u64, node: &NodeHistory) -> Vec<String> {
    let state = match (node.is_removed, node.is_suspended()) {
        (true, _) => "later removed",
        (false, true) => "SUSPENDED",
        (false, false) => "admitted",
    };
    let mut lines = vec![format!(
        "node {id}  {}  admitted {}, {state}",
        printable(&node.site),
        time(node.admitted_ms)
    )];
    lines.extend(node.verdicts.as_ref().map(|Approvals { by, of }| {
        let count = by.len();
        let by = list(by);
        format!("  {count} of {of} nodes approved its certificate: {by}")
    }));
    lines.extend(node.key_changes.iter().map(key_change_text));
    lines.extend(node.suspensions.iter().map(|one| {
        let until = one
            .until
            .map_or_else(|| "now".to_owned(), |(until, _)| time(until));
        let from = time(one.from_ms);
        let reason = printable(&one.reason);
        format!(
            "  suspended {from} to {until}: {reason}, evidence {}",
            hex(&one.evidence)
        )
    }));
    lines.extend(node.documents.iter().map(|one| {
        let kind = printable(&one.kind);
        let since = time(one.time_ms);
        format!(
            "  {kind} document recorded {since}, evidence {}",
            hex(&one.evidence)
        )
    }));
    lines.extend(node.claims.last().map(|one| {
        let operator = printable(&one.operator);
        let provider = printable(&one.provider);
        format!(
            "  operator jurisdiction {operator}, provider jurisdiction {provider}, as declared by the \
                 operator; evidence {}",
            hex(&one.evidence)
        )
    }));
    lines
}

fn as_text(origin: &str, residency: &Residency, agreement: &Agreement) -> String {
    let mut lines = vec![format!(
        "valid: everything that the log {origin} records up to {} about the location of nodes and copies, \
         under placement policy {}",
        time(residency.until_ms),
        printable(&residency.placement)
    )];
    if agreement.cosigners.is_empty() {
        lines.push(
            "the log is not cosigned: that time is an unverified claim of the node that requested \
             the summary"
                .to_owned(),
        );
    }
    for (id, node) in &residency.nodes {
        lines.extend(node_text(id, node));
    }
    lines.extend(distances_text(residency));
    if residency.distances.is_empty() {
        lines.push("no distances were measured: that requires two nodes at recorded sites".to_owned());
    }
    lines.extend(residency.distance_limit.map(|(km, since)| {
        let since = time(since);
        format!(
            "distance limit {km} km since {since}: a node is suspended if a majority of nodes cannot \
             measure it to be within the limit"
        )
    }));
    lines.extend(residency.sinks.iter().map(|sink| {
        let kind = printable(&sink.kind);
        let site = printable(&sink.site);
        format!("{kind}  {site}  since {}", time(sink.time_ms))
    }));
    lines.extend(transfers_text(residency));
    for layer in &LAYERS {
        lines.push(format!(
            "{} shows {}; it does not show {}",
            layer.id, layer.shows, layer.not
        ));
    }
    lines.join("\n")
}
