//! Describes the technical measures of the running cluster (GDPR Art. 30(1)(g) and Art. 32(1)).

use eunoe_core::{StateView, control};
use eunoe_proto::accountability::{Location, Measure};
use eunoe_types::Fault;

use crate::accountability::wording::count;

/// The measures that every cluster has.
const FIXED: [(&str, &str); 6] = [
    (
        "Encryption at rest",
        "Messages, attachments, attributes and references to people are encrypted (XChaCha20-Poly1305) before \
         they are stored, under keys that belong to the person concerned.",
    ),
    (
        "Encryption in transit",
        "Clients connect over TLS, and servers authenticate each other with certificates.",
    ),
    (
        "Access control",
        "Every call needs a certificate or token with a role. Agents read only the conversations that they take \
         part in. Operators, auditors and the data protection officer have no call that returns messages.",
    ),
    (
        "Purpose limitation",
        "Each read and write of a message states a purpose, which is checked against the declared purposes and \
         the person's consent, objections and restriction.",
    ),
    (
        "Access ledger",
        "Reads of conversations and attributes are recorded with the reader, purpose, time and declared country.",
    ),
    (
        "Erasure",
        "Data is erased by destroying its keys. Each step is recorded in a tamper-evident log, from which a \
         receipt can be verified independently.",
    ),
];

pub(super) fn measures(view: &dyn StateView, locations: &[Location]) -> Result<Vec<Measure>, Fault> {
    let nodes: Vec<&Location> = locations.iter().filter(|it| it.kind == "node").collect();
    let replication = format!(
        "The data is stored on {} at {}. A write is confirmed once a majority of the voting servers has it on \
         disk.",
        count(
            nodes.iter().map(|it| it.node_ids.len()).sum::<usize>(),
            "server",
            "servers"
        ),
        count(nodes.len(), "site", "sites")
    );
    let custody = control::root(view)?.map(|root| {
        let threshold = root.sharing.threshold;
        let holders = root.sharing.holders.len();
        match threshold {
            ..=1 => "The root key is not split: one server's key store is enough to reconstruct it.".to_owned(),
            _ => format!("The root key is split among {holders} servers, of which {threshold} are needed to reconstruct it."),
        }
    });
    let backups = match control::uses_backups(view)? {
        true => {
            "A destination for encrypted backups is configured. Erased data cannot be restored from them."
        }
        false => "No backup destination is configured.",
    };
    let fixed = FIXED.map(|(title, description)| (title, description.to_owned()));
    let own = [("Replication", replication), ("Backups", backups.to_owned())];
    let all = fixed
        .into_iter()
        .chain(custody.map(|it| ("Key custody", it)))
        .chain(own);
    let measure = |(title, description): (&str, String)| Measure {
        title: title.to_owned(),
        description,
    };
    Ok(all.map(measure).collect())
}
