//! The `transit` vault on OpenBao: the conformance suite and server-specific tests.

use std::assert_matches;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_crypto::OsEntropy;
use eunoe_types::TimeMs;
use eunoe_vault::{
    Destroyed, ErasableVault, TransitAddress, TransitOptions, TransitVault, VaultClass, VaultError,
};
use serde_json::{Value, json};

use crate::conformance::{Harness, secret, slot, suite};
use crate::openbao::OpenBao;

struct Servers {
    server: OpenBao,
    created: u32,
}

impl Servers {
    fn try_open(&self) -> Result<TransitVault, VaultError> {
        open(&self.server, &format!("vault{}", self.created))
    }
}

impl Harness for Servers {
    fn create(&mut self) -> Box<dyn ErasableVault> {
        self.created += 1;
        Box::new(create(&self.server, &format!("vault{}", self.created)))
    }

    fn open(&mut self) -> Box<dyn ErasableVault> {
        Box::new(self.try_open().expect("opens"))
    }

    fn open_again(&mut self) -> Result<(), VaultError> {
        self.try_open().map(drop)
    }
}

fn never() -> Box<dyn Fn() -> TimeMs + Send + Sync> {
    Box::new(|| TimeMs(0))
}

/// Creates a vault and makes its first request.
fn try_create(path: &Path, options: &TransitOptions) -> Result<TransitVault, VaultError> {
    let vault = TransitVault::create(path, options, never(), Box::new(OsEntropy))?;
    vault.list()?;
    Ok(vault)
}

fn create(server: &OpenBao, name: &str) -> TransitVault {
    try_create(&server.path(name), &server.options()).expect("creates")
}

fn open(server: &OpenBao, name: &str) -> Result<TransitVault, VaultError> {
    let entropy = Box::new(OsEntropy);
    TransitVault::open(&server.path(name), &server.options(), never(), entropy)
}

/// The HTTP status that a call was rejected with.
fn status<T>(result: Result<T, VaultError>) -> u16 {
    match result {
        Err(VaultError::Refused { status, .. }) => status,
        Err(other) => panic!("{other}"),
        Ok(_) => panic!("not refused"),
    }
}

#[test]
fn server_passes_the_suite_under_the_documented_policy() {
    suite(&mut Servers {
        server: OpenBao::start(),
        created: 0,
    });
}

#[test]
fn slot_key_is_deleted_and_the_catalog_alone_recovers_nothing() {
    let server = OpenBao::start();
    let vault = create(&server, "vault");
    let descriptor = vault.descriptor();
    assert_eq!(
        (descriptor.kind, descriptor.class),
        ("transit", VaultClass::Delegated)
    );
    vault.put(slot(1), &secret(0x5a)).expect("kept");
    vault.put(slot(2), &secret(0x5b)).expect("kept");
    let keys = server.keys();
    assert_eq!(keys.len(), 2);
    let facts = server.request("GET", &format!("transit/keys/{}", keys[0]), &Value::Null);
    for never in ["exportable", "allow_plaintext_backup", "deletion_allowed"] {
        assert_eq!(facts["data"][never], json!(false), "{never}");
    }
    let catalog = fs::read(server.path("vault")).expect("reads");
    assert!(!catalog.windows(32).any(|window| window == [0x5a; 32]));
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    assert_eq!(server.keys(), keys[1..]);
    let decrypt = json!({ "ciphertext": "vault:v1:AAAA" });
    let (refused, body) = server.try_request("POST", &format!("transit/decrypt/{}", keys[0]), &decrypt);
    assert_eq!(
        (refused, body),
        (400, json!({ "errors": ["encryption key not found"] }))
    );
    drop(vault);
    // Roll the catalog back to a copy. It lists the slot, but no key can decrypt it.
    fs::write(server.path("vault"), catalog).expect("writes");
    let vault = open(&server, "vault").expect("opens");
    assert_eq!(vault.list().expect("lists"), [slot(1), slot(2)]);
    assert_matches!(vault.get(slot(1)), Err(VaultError::Dead(_)));
    assert!(vault.get(slot(2)).expect("held").matches(&secret(0x5b)));
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    assert_eq!(vault.list().expect("lists"), [slot(2)]);
}

#[test]
fn e21_a_key_that_reappears_on_the_server_is_listed_and_deleted_again() {
    let server = OpenBao::start();
    let vault = create(&server, "vault");
    vault.put(slot(1), &secret(1)).expect("kept");
    let key = server.keys().remove(0);
    vault.destroy(slot(1)).expect("destroyed");
    server.request("POST", &format!("transit/keys/{key}"), &json!({}));
    // Another node's key and an unrelated key, which this vault must not delete.
    let foreign = [
        "eunoe-2-00000000000000000000000000000000-1-1-0000000000000000",
        "other",
    ];
    for name in foreign {
        server.request("POST", &format!("transit/keys/{name}"), &json!({}));
    }
    assert_eq!(vault.list().expect("lists"), [slot(1)]);
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    assert_eq!(vault.list().expect("lists"), []);
    assert_eq!(server.keys(), foreign);
}

#[test]
fn copies_that_the_operator_keeps_make_a_destruction_pending() {
    const DAY: u64 = 86_400_000;
    let server = OpenBao::start();
    let mut options = server.options();
    options.retention_days = Some(30);
    let now = Arc::new(AtomicU64::new(DAY));
    let clock = Arc::clone(&now);
    let vault = TransitVault::create(
        &server.path("vault"),
        &options,
        Box::new(move || TimeMs(clock.load(Ordering::Relaxed))),
        Box::new(OsEntropy),
    )
    .expect("creates");
    assert!(vault.descriptor().medium.contains("30 days"));
    vault.put(slot(1), &secret(1)).expect("kept");
    let until = TimeMs(31 * DAY);
    assert_eq!(
        vault.destroy(slot(1)).expect("deleted"),
        Destroyed::Pending { until }
    );
    assert_eq!(server.keys(), [""; 0]);
    assert_eq!(vault.list().expect("lists"), [slot(1)]);
    now.store(until.0, Ordering::Relaxed);
    assert_eq!(vault.list().expect("lists"), []);
    assert_eq!(vault.destroy(slot(1)).expect("gone"), Destroyed::Now);
}

#[test]
fn destroy_fails_unless_the_server_deleted_the_key() {
    let mut server = OpenBao::start();
    let vault = create(&server, "vault");
    vault.put(slot(1), &secret(1)).expect("kept");

    let token = fs::read(server.token_file()).expect("reads");
    fs::write(server.token_file(), "not-a-token-of-this-server").expect("writes");
    let refused = vault.destroy(slot(1)).expect_err("refused");
    assert!(!format!("{refused} {refused:?}").contains("not-a-token"));
    assert_eq!(status(vault.destroy(slot(1))), 403);
    assert_eq!(status(vault.get(slot(1))), 403);
    // Renewing the token rewrites the file. The vault need not be reopened.
    server.issue_token();
    assert!(vault.get(slot(1)).expect("held").matches(&secret(1)));
    fs::write(server.token_file(), token).expect("writes");

    // An unmounted engine returns 404, just like an engine that lacks the key.
    server.remount("transit", "elsewhere");
    assert_eq!(status(vault.destroy(slot(1))), 404);
    assert_eq!(status(vault.list()), 404);
    server.remount("elsewhere", "transit");
    assert!(vault.get(slot(1)).expect("held").matches(&secret(1)));

    server.request("PUT", "sys/seal", &Value::Null);
    assert_eq!(status(vault.destroy(slot(1))), 503);
    server.kill();
    assert_matches!(vault.destroy(slot(1)), Err(VaultError::Unreachable { .. }));
    assert_matches!(vault.list(), Err(VaultError::Unreachable { .. }));
    drop(vault);
    // A node may start before its server, even for the first time.
    let vault = open(&server, "vault").expect("opens");
    assert_matches!(vault.get(slot(1)), Err(VaultError::Unreachable { .. }));
    let created = TransitVault::create(
        &server.path("other"),
        &server.options(),
        never(),
        Box::new(OsEntropy),
    );
    assert_matches!(
        created.expect("creates").list(),
        Err(VaultError::Unreachable { .. })
    );
}

#[test]
fn server_certificate_must_be_issued_by_the_ca() {
    let server = OpenBao::start_with_tls();
    let vault = create(&server, "vault");
    vault.put(slot(1), &secret(1)).expect("kept");
    assert!(vault.get(slot(1)).expect("held").matches(&secret(1)));

    let mut options = server.options();
    options.ca_file = None;
    let refused = try_create(&server.path("other"), &options);
    assert!(matches!(
        refused,
        Err(VaultError::BadFile {
            file: "the CA file",
            ..
        })
    ));
    let other = OpenBao::start_with_tls();
    options.ca_file = Some(other.ca_file());
    let refused = try_create(&server.path("other"), &options);
    assert!(matches!(refused, Err(VaultError::Unreachable { .. })));
    for content in ["", "-----BEGIN CERTIFICATE-----", "no PEM"] {
        fs::write(server.path("ca"), content).expect("writes");
        options.ca_file = Some(server.path("ca"));
        let refused = try_create(&server.path("other"), &options);
        assert!(matches!(refused, Err(VaultError::BadAuthorities(_))), "{content}");
    }
}

/// A fake server that reads each request's head and sends one canned response.
fn fake_server(reply: impl Fn(&mut TcpStream) + Send + 'static) -> (tempfile::TempDir, TransitOptions) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("listens");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.expect("connects");
            let mut head = Vec::new();
            let mut byte = [0];
            while !head.ends_with(b"\r\n\r\n") && stream.read(&mut byte).expect("reads") == 1 {
                head.push(byte[0]);
            }
            reply(&mut stream);
        }
    });
    let dir = tempfile::tempdir().expect("a directory");
    let token_file = dir.path().join("token");
    fs::write(&token_file, "token").expect("writes");
    let options = TransitOptions {
        address: TransitAddress::new(&address, "transit").expect("an address"),
        ca_file: None,
        token_file,
        node: 1,
        retention_days: None,
    };
    (dir, options)
}

fn error_for_reply(reply: Vec<u8>) -> VaultError {
    let (dir, options) = fake_server(move |stream| {
        // A client that rejects the response closes the connection early.
        let _sent_or_closed = stream.write_all(&reply);
    });
    let created = try_create(&dir.path().join("vault"), &options);
    created
        .err()
        .expect("the response is invalid for a transit engine")
}

fn response(status: &str, headers: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\n{headers}\r\n{body}").into_bytes()
}

#[test]
fn invalid_responses_are_errors() {
    let malformed = |error: &VaultError| matches!(error, VaultError::Malformed { .. });
    for body in ["", "<html>", "{}", r#"{"data":{}}"#, r#"{"data":{"keys":[1]}}"#] {
        let error = error_for_reply(response("200 OK", "", body));
        assert!(malformed(&error), "{body}: {error}");
    }
    for body in ["<html>not found</html>", "{}", r#"{"errors":["no handler"]}"#] {
        let error = error_for_reply(response("404 Not Found", "", body));
        assert_matches!(error, VaultError::Refused { status: 404, .. }, "{body}: {error}");
    }
    let endless = format!(r#"{{"data":{{"keys":["{}"]}}}}"#, "k".repeat(300 * 1024));
    for reply in [
        response("200 OK", "", &endless),
        b"nonsense\r\n\r\n".to_vec(),
        Vec::new(),
    ] {
        let error = error_for_reply(reply);
        assert_matches!(error, VaultError::Unreachable { .. }, "{error}");
    }
}

#[test]
fn rejected_or_missing_token_is_a_transient_error() {
    for reply in ["401 Unauthorized", "403 Forbidden"] {
        let error = error_for_reply(response(reply, "", "{}"));
        assert!(error.is_transient(), "{error}");
        assert!(error.to_string().contains("vault.token_file"), "{error}");
    }
    let (dir, options) = fake_server(|_| panic!("no request may be sent without a token"));
    let vault = TransitVault::create(&dir.path().join("vault"), &options, never(), Box::new(OsEntropy));
    let vault = vault.expect("creates");
    let assert_no_token = || {
        let error = vault.list().expect_err("no token");
        assert!(matches!(error, VaultError::NoToken { .. }) && error.is_transient());
        assert!(error.to_string().contains("vault.token_file"), "{error}");
    };
    for content in ["", "\n", "two words"] {
        fs::write(&options.token_file, content).expect("writes");
        assert_no_token();
    }
    fs::remove_file(&options.token_file).expect("removes");
    assert_no_token();
}

#[test]
fn responses_of_standbys_and_proxies_are_transient_errors() {
    for status in [
        "200 OK",
        "302 Found",
        "307 Temporary Redirect",
        "400 Bad Request",
        "404 Not Found",
        "408 Request Timeout",
        "412 Precondition Failed",
    ] {
        let error = error_for_reply(response(status, "", "<html>"));
        assert!(error.is_transient(), "{status}: {error}");
        assert!(!error.to_string().contains("vault.token_file"), "{error}");
    }
}

#[test]
fn the_token_follows_no_redirect() {
    let elsewhere = TcpListener::bind("127.0.0.1:0").expect("listens");
    let location = format!(
        "Location: http://{}/v1/transit/keys?list=true\r\n",
        elsewhere.local_addr().expect("an address")
    );
    let error = error_for_reply(response("307 Temporary Redirect", &location, ""));
    assert_matches!(error, VaultError::Refused { status: 307, .. }, "{error}");
    elsewhere.set_nonblocking(true).expect("sets");
    let connected = elsewhere.accept().expect_err("the redirect was not followed");
    assert_eq!(connected.kind(), std::io::ErrorKind::WouldBlock);
}

#[test]
fn unresponsive_server_times_out() {
    let (dir, options) = fake_server(|_| {
        loop {
            std::thread::park();
        }
    });
    let created = try_create(&dir.path().join("vault"), &options);
    assert!(matches!(created, Err(VaultError::TimedOut { .. })));
}
