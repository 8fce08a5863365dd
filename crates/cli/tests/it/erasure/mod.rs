//! Tests `eunoe subject|conversation|tenant erase` and `eunoe erasure …` against an in-process node, and the
//! output for a saved ticket.

#[path = "../../../../client/tests/it/support/erasure.rs"]
mod service;

use std::fs;
use std::process::{Command, Output};
use std::sync::Arc;

use eunoe_proto::erasure::erasure_service_server::ErasureServiceServer;
use eunoe_proto::erasure::request_erasure_request::Target;
use eunoe_proto::erasure::{Erasure, ErasureKind, ErasureReason, ErasureState};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::support::authority::Authority;
use crate::support::context;
use service::{ErasureScript, Erasures, Step, erasure_in_state, to};

/// The first id that the fake node assigns.
const FIRST: &str = "00000000000000000000000000000001";

/// A running fake node and a directory with contexts for it. `context.toml` has certificates for the roles
/// platform and dpo; `platform.toml` and `dpo.toml` have one each.
struct Cluster {
    service_state: Arc<ErasureScript>,
    dir: TempDir,
    _runtime: Runtime,
}

impl Cluster {
    fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let service_state = Arc::new(ErasureScript::default());
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::new();
        let (address, incoming) = runtime.block_on(authority.listen());
        runtime.spawn(
            tonic::transport::Server::builder()
                .add_service(ErasureServiceServer::new(Erasures(Arc::clone(&service_state))))
                .serve_with_incoming(incoming),
        );
        let contexts: [(&str, &[&str]); 3] = [
            ("context.toml", &["platform", "dpo"]),
            ("platform.toml", &["platform"]),
            ("dpo.toml", &["dpo"]),
        ];
        context::write(dir.path(), &authority, &address, &contexts);
        Self {
            service_state,
            dir,
            _runtime: runtime,
        }
    }

    fn run(&self, context: &str, output: &str, arguments: &[&str]) -> Output {
        Command::new(env!("CARGO_BIN_EXE_eunoe"))
            .args(["--output", output, "--tenant", "acme"])
            .args(arguments)
            .env("EUNOE_CONTEXT", self.dir.path().join(context))
            .output()
            .unwrap()
    }

    /// Runs a command and returns its output lines. It must succeed and write nothing to standard error.
    fn lines(&self, context: &str, arguments: &[&str]) -> Vec<Value> {
        let output = self.run(context, "json", arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && errors.is_empty(), "{errors}");
        lines(&output)
    }

    fn targets(&self) -> Vec<Target> {
        let requests = self.service_state.requests.lock().unwrap();
        requests
            .iter()
            .map(|request| request.target.clone().unwrap())
            .collect()
    }
}

fn lines(output: &Output) -> Vec<Value> {
    let lines = std::str::from_utf8(&output.stdout).unwrap().lines();
    lines.map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn first(state: ErasureState) -> Erasure {
    erasure_in_state(FIRST, state, ErasureKind::Subject)
}

#[test]
fn subject_is_fenced_when_the_erase_command_returns() {
    let cluster = Cluster::start();
    let printed = cluster.lines("platform.toml", &["subject", "erase", "visitor/1"]);
    assert_eq!(
        printed,
        [json!({"request": FIRST, "status": "FENCED", "fenced_at_ms": 1_001_000})]
    );
    assert_eq!(*cluster.service_state.watches.lock().unwrap(), 0);
    let requests = cluster.service_state.requests.lock().unwrap();
    let [request] = requests.as_slice() else {
        panic!("expected exactly one request")
    };
    assert!(request.target == Some(Target::Subject("visitor/1".to_owned())));
    assert!(request.reason() == ErasureReason::SubjectRequest && !request.urgent);
    assert!(!request.request_id.is_empty());
}

#[test]
fn waiting_for_destruction_survives_broken_streams() {
    let cluster = Cluster::start();
    cluster.service_state.push_steps([
        Step::Break,
        to(first(ErasureState::Rekeyed)),
        Step::End,
        to(first(ErasureState::Destroyed)),
    ]);
    let erase = ["subject", "erase", "v", "--wait", "destroyed", "--urgent"];
    let printed = cluster.lines("platform.toml", &erase);
    assert_eq!(
        printed,
        [json!({"request": FIRST, "status": "DESTROYED", "fenced_at_ms": 1_001_000})]
    );
    assert!(cluster.service_state.requests.lock().unwrap()[0].urgent);
}

#[test]
fn timeout_fails_the_command_and_lists_the_missing_nodes() {
    let cluster = Cluster::start();
    cluster
        .service_state
        .push_steps([to(first(ErasureState::Rekeyed))]);
    let erase = ["subject", "erase", "v", "--wait", "destroyed", "--timeout", "3"];
    let output = cluster.run("platform.toml", "json", &erase);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        lines(&output),
        [json!({"request": FIRST, "status": "REKEYED", "fenced_at_ms": 1_001_000})]
    );
    let error: Value = serde_json::from_slice(&output.stderr).unwrap();
    assert_eq!(
        error["error"]["message"].as_str().unwrap(),
        format!(
            "timed out while the erasure is REKEYED, not DESTROYED, missing nodes 2 3; follow it with `eunoe erasure watch {FIRST}`"
        )
    );
}

#[test]
fn with_a_wrong_ticket_the_command_fails_and_names_the_erasure() {
    let cluster = Cluster::start();
    let ticket = cluster.dir.path().join("ticket");
    let erase = ["subject", "erase", "v", "--ticket", ticket.to_str().unwrap()];
    let output = cluster.run("platform.toml", "json", &erase);
    assert_eq!(output.status.code(), Some(3));
    assert_eq!(lines(&output)[0]["request"], FIRST);
    assert_eq!(fs::read_to_string(&ticket).unwrap(), "a ticket");
}

#[test]
fn receipt_output_includes_the_name_from_the_ticket() {
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../evidence/tests/it/golden");
    let verify = |output: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_eunoe"))
            .current_dir(golden)
            .args(["--output", output, "verify", "receipt", "threshold.eunoe-receipt"])
            .args(["--policy", "receipt-policy", "--ticket", "erasure-ticket"])
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        output
    };
    let verdict = &lines(&verify("json"))[0];
    assert_eq!(
        (&verdict["tenant"], &verdict["reference"]),
        (&json!("acme"), &json!("visitor 4711"))
    );
    let text = String::from_utf8(verify("text").stdout).unwrap();
    assert!(text.contains(r#""visitor 4711" of the tenant "acme""#), "{text}");
}

#[test]
fn a_conversation_is_erased_by_its_id_or_its_reference() {
    let cluster = Cluster::start();
    for which in [["--id", "0a"], ["--ref", "t-1"]] {
        let erase = [&["conversation", "erase"], which.as_slice()].concat();
        assert_eq!(cluster.lines("platform.toml", &erase)[0]["status"], "FENCED");
    }
    assert!(
        cluster.targets()
            == [
                Target::ConversationId("0a".to_owned()),
                Target::ConversationExternalRef("t-1".to_owned())
            ]
    );
}

#[test]
fn a_tenant_is_requested_by_the_dpo_and_fenced_by_a_second_person() {
    let cluster = Cluster::start();
    let erase = ["tenant", "erase", "--request-id", "r 1"];
    let printed = cluster.lines("dpo.toml", &erase);
    assert_eq!(
        printed,
        [json!({"request": FIRST, "status": "REQUESTED", "request_id": "r 1"})]
    );
    let second = [erase.as_slice(), &["--role", "platform"]].concat();
    let printed = cluster.lines("context.toml", &second);
    assert_eq!(
        printed,
        [json!({"request": FIRST, "status": "FENCED", "fenced_at_ms": 1_001_000})]
    );
    assert!(cluster.targets() == [Target::WholeTenant(true), Target::WholeTenant(true)]);
    let requests = cluster.service_state.requests.lock().unwrap();
    assert!(
        requests
            .iter()
            .all(|request| request.reason() == ErasureReason::ContractEnded)
    );
}

#[test]
fn first_requester_gets_the_command_for_the_second() {
    let cluster = Cluster::start();
    let erase = [
        "tenant",
        "erase",
        "--request-id",
        "r-1",
        "--reason",
        "unlawful",
        "--urgent",
    ];
    let output = cluster.run("context.toml", "text", &erase);
    assert!(output.status.success());
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(
        text.lines().nth(1).unwrap(),
        "a second person must confirm with: eunoe tenant erase --tenant acme --role platform --reason unlawful --urgent --request-id 'r-1'"
    );
}

#[test]
fn erasures_are_shown_listed_and_followed() {
    let cluster = Cluster::start();
    for id in ["a", "b", "c"] {
        cluster.service_state.put(erasure_in_state(
            id,
            ErasureState::Rekeyed,
            ErasureKind::Conversation,
        ));
    }
    let shown = cluster.lines("platform.toml", &["erasure", "show", "b"]);
    assert_eq!(
        (&shown[0]["request"], &shown[0]["kind"], &shown[0]["missing"]),
        (&json!("b"), &json!("CONVERSATION"), &json!([2, 3]))
    );
    for (limit, expected) in [
        (&[] as &[&str], &["c", "b", "a"] as &[&str]),
        (&["--limit", "2"], &["c", "b"]),
    ] {
        let listed = cluster.lines("platform.toml", &[&["erasure", "list"], limit].concat());
        let ids: Vec<_> = listed.iter().map(|line| &line["request"]).collect();
        assert_eq!(ids, expected);
    }
    let destroyed = erasure_in_state("b", ErasureState::Destroyed, ErasureKind::Conversation);
    cluster.service_state.push_steps([to(destroyed)]);
    let watched = cluster.lines("platform.toml", &["erasure", "watch", "b"]);
    let steps: Vec<_> = watched.iter().map(|line| &line["status"]).collect();
    assert_eq!(steps, ["REKEYED", "DESTROYED"]);
}

#[test]
fn unknown_erasure_fails_with_not_found() {
    let cluster = Cluster::start();
    for subcommand in ["show", "watch"] {
        let output = cluster.run("platform.toml", "json", &["erasure", subcommand, "d"]);
        assert_eq!(output.status.code(), Some(1));
        let error: Value = serde_json::from_slice(&output.stderr).unwrap();
        assert_eq!(error["error"]["code"], "NOT_FOUND");
    }
}

#[test]
fn an_error_names_its_code_once() {
    let output = Cluster::start().run("platform.toml", "text", &["erasure", "show", "d"]);
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(error.matches("NOT_FOUND").count(), 1, "{error}");
}
