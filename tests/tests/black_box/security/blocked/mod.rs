//! Calls every RPC in the protocol's descriptors, with every role, about a person whose data is blocked, and
//! searches all responses for that person's canaries. Unblocked, each RPC must succeed and note what it serves in
//! the ledger, so a new RPC fails here until `requests.rs` can fill its request.

mod calls;
mod moving;
mod person;
mod read_costs;
mod references;
mod requests;
mod states;

use std::collections::BTreeSet;
use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};
use futures::future::join_all;
use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorSet;
use prost_reflect::{DescriptorPool, MethodDescriptor};

use super::bad_calls::caller::Address;
use super::bad_calls::issuer::Issuer;
use calls::{Node, Protocol, Response};
use person::{Canary, Person};
use requests::Form;
use states::State;

/// The packages whose calls are about no tenant's data, or are not open to clients.
const WITHOUT_PERSONAL_DATA: [&str; 3] = ["eunoe.audit.v1", "eunoe.cluster.v1", "eunoe.peer.v1"];

/// The methods that need not succeed unblocked, and why.
const MAY_FAIL: [(&str, &str); 5] = [
    (
        "AwaitBackup",
        "it needs a backup destination, and its response is empty",
    ),
    (
        "LeaveOutChanges",
        "it needs a restore, and names only conversations by their ids",
    ),
    (
        "SetErasureBrake",
        "only an operator may call it, and it names no person",
    ),
    ("SetQuota", "only an operator may call it, and it names no person"),
    (
        "GetReceipt",
        "it needs a destroyed subject, and a receipt names no person",
    ),
];

/// The controller's own records. They name a blocked person to a DPO or a platform, and have no ledger entry.
const NAMING: [&str; 14] = [
    "GetCase",
    "DescribeSubject",
    "FindSubjects",
    "ListDeferredErasures",
    "CloseCase",
    "ExtendCase",
    "ListAffected",
    "ListCases",
    "ListHolds",
    "OpenCase",
    "PlaceHold",
    "ReleaseHold",
    "RequestReview",
    "ListUnusualReaders",
];

/// The methods that must serve content unblocked. Otherwise the search for canaries would prove nothing.
const SERVING: [&str; 24] = [
    "AddParticipant",
    "AssignConversation",
    "CloseConversation",
    "CreateConversation",
    "CreateConversations",
    "StartConversation",
    "ExportSubject",
    "GetAttachment",
    "GetAttributes",
    "GetConversation",
    "GetMessage",
    "ListConversations",
    "ListInbox",
    "ListMessages",
    "ListSummaries",
    "MarkRead",
    "PullNotifications",
    "RemoveParticipant",
    "ReopenConversation",
    "SearchMessages",
    "TailConversation",
    "TailConversations",
    "UpdateConversation",
    "WatchInbox",
];

/// The writes that must succeed unblocked with a person's own token.
const OWN_WRITES: [(&str, &[&str]); 8] = [
    ("EditMessage", &["subject"]),
    ("RedactMessage", &["subject"]),
    ("AppendMessage", &["subject", "agent"]),
    ("PutAttachment", &["subject", "agent"]),
    ("CloseConversation", &["subject", "agent"]),
    ("CreateConversation", &["subject"]),
    ("StartConversation", &["subject"]),
    ("AssignConversation", &["agent"]),
];

#[tokio::test(flavor = "multi_thread")]
async fn no_rpc_serves_blocked_data() {
    call_in_every_state(Protocol::Grpc).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_rpc_serves_blocked_data_as_json() {
    call_in_every_state(Protocol::Json).await;
}

/// Starts a node. The directory has its issuer's keys.
async fn start(protocol: Protocol) -> (Cluster, Node, tempfile::TempDir) {
    start_with(protocol, Setup::default()).await
}

async fn start_with(protocol: Protocol, setup: Setup) -> (Cluster, Node, tempfile::TempDir) {
    let keys = tempfile::tempdir().unwrap();
    let (issuer, table) = Issuer::publish(&keys.path().join("jwks.json"));
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        tables: format!("{table}country_claim = \"country\"\n"),
        arguments: crate::erasure::URGENT_REKEYS_ONLY,
        ..setup
    })
    .await;
    cluster.until_newest_version(1).await;
    let address = Address {
        endpoint: cluster.context("platform", "any", Some(1)).endpoints[0].clone(),
        ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
    };
    let mut pool = DescriptorPool::decode(eunoe_proto::DESCRIPTORS).unwrap();
    // A status within a JSON response has these details.
    let library = FileDescriptorSet::decode(tonic_types::pb::FILE_DESCRIPTOR_SET)
        .unwrap()
        .file;
    pool.add_file_descriptor_protos(library.into_iter().filter(|file| file.name() != "status.proto"))
        .unwrap();
    let services = pool
        .services()
        .filter(|it| !WITHOUT_PERSONAL_DATA.contains(&it.package_name()));
    let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
    let node = Node::new(&address, protocol, issuer, methods.collect());
    (cluster, node, keys)
}

async fn call_in_every_state(protocol: Protocol) {
    let (_cluster, node, _keys) = start(protocol).await;
    for name in NAMING
        .into_iter()
        .chain(SERVING)
        .chain(MAY_FAIL.map(|(name, _)| name))
    {
        node.method(name);
    }
    let failures = join_all(State::ALL.map(|state| Box::pin(call_all(&node, state))))
        .await
        .concat();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Calls every method in one state, in a tenant of its own, and describes what is wrong.
async fn call_all(node: &Node, state: State) -> Vec<String> {
    let mut failures = Vec::new();
    let mut unchanged = None;
    for (number, method) in node
        .methods()
        .iter()
        .enumerate()
        .filter(|(_, it)| !is_of_move(it))
    {
        let person = match unchanged.take() {
            Some(person) if !Person::needs_more(method) => person,
            Some(_) | None => Box::pin(Person::create(node, state, number, method)).await,
        };
        let reads = if state == State::Unblocked {
            person.reads().await
        } else {
            None
        };
        let mut responses = Vec::new();
        for credential in state.credentials(&person) {
            let heads = method
                .input()
                .get_field_by_name("heads_only")
                .map(|_| Form::HeadsOnly);
            for form in [Form::Full, Form::Sparse].into_iter().chain(heads) {
                let serves = SERVING.contains(&method.name()) && !matches!(form, Form::HeadsOnly);
                let awaits_content = state == State::Unblocked && serves;
                let response = Box::pin(node.call(&person, method, &credential, form, awaits_content)).await;
                responses.push((credential.role, response));
            }
        }
        let found = match state == State::Unblocked {
            true => check_unblocked(method, &responses, reads < person.reads().await),
            false => check_blocked(state, method, &responses),
        };
        failures.extend(
            found
                .into_iter()
                .map(|it| format!("{state:?}: {}: {it}", method.name())),
        );
        let is_read = ["Get", "List", "Search", "Tail", "Watch", "Export"]
            .iter()
            .any(|it| method.name().starts_with(it));
        let has_changed = !is_read && responses.iter().any(|(_, it)| it.error.is_none());
        unchanged = (!has_changed && !Person::needs_more(method)).then_some(person);
    }
    failures
}

/// A move stops the whole tenant, and carries what is blocked too. `moving.rs` covers that state.
fn is_of_move(method: &MethodDescriptor) -> bool {
    method.parent_service().name() == "MoveService"
}

fn is_exempt_name(method: &MethodDescriptor, role: &str, canary: Canary) -> bool {
    // The role subject can name only itself.
    let is_own = role == "subject" && method.name() == "DescribeSubject";
    canary == Canary::Name
        && NAMING.contains(&method.name())
        && (is_own || ["dpo", "platform"].contains(&role))
}

fn check_unblocked(
    method: &MethodDescriptor,
    responses: &[(&str, Response)],
    is_in_ledger: bool,
) -> Vec<String> {
    let mut failures = Vec::new();
    let errors: Option<BTreeSet<_>> = responses.iter().map(|(_, it)| it.error.as_ref()).collect();
    if let Some(errors) = errors.filter(|_| MAY_FAIL.iter().all(|(name, _)| *name != method.name())) {
        failures.push(format!("no call succeeds: {errors:?}"));
    }
    let serves = responses.iter().any(|(role, it)| {
        it.canaries
            .iter()
            .any(|canary| !is_exempt_name(method, role, *canary))
    });
    let writers = OWN_WRITES.iter().filter(|(name, _)| *name == method.name());
    for role in writers.flat_map(|(_, roles)| *roles) {
        let errors = Vec::from_iter(
            responses
                .iter()
                .filter(|(by, _)| by == role)
                .map(|(_, it)| &it.error),
        );
        if errors.iter().all(|error| error.is_some()) {
            failures.push(format!("{role} cannot write: {errors:?}"));
        }
    }
    if serves && !is_in_ledger {
        failures.push("the ledger lacks the read".to_owned());
    }
    if !serves && SERVING.contains(&method.name()) {
        failures.push("it serves no canary".to_owned());
    }
    failures
}

fn check_blocked(state: State, method: &MethodDescriptor, responses: &[(&str, Response)]) -> Vec<String> {
    // Neither a restriction nor the end of a purpose limits the right of access (GDPR Art. 15).
    if method.name() == "ExportSubject" && state.keeps_right_of_access() {
        return Vec::new();
    }
    let served = responses
        .iter()
        .flat_map(|(role, it)| it.canaries.iter().map(move |canary| (*role, *canary)));
    let leaks =
        served.filter(|(role, canary)| state.blocks(*canary) && !is_exempt_name(method, role, *canary));
    let leaks: BTreeSet<_> = leaks.collect();
    let is_refused =
        ["AppendMessage", "PutAttachment", "SendDraft"].contains(&method.name()) && state != State::Visitor;
    let writers = responses
        .iter()
        .filter(|(_, it)| is_refused && it.error.is_none());
    leaks
        .into_iter()
        .map(|(role, canary)| format!("{role} gets {canary:?}"))
        .chain(writers.map(|(role, _)| format!("{role} stores content")))
        .collect()
}
