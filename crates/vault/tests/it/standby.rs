//! The `transit` vault behind a standby that answers from an old state. A proxy in front of a real server
//! plays the standby, so that the test decides what it has seen.

use std::assert_matches;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use eunoe_crypto::OsEntropy;
use eunoe_types::TimeMs;
use eunoe_vault::{Destroyed, ErasableVault, TransitAddress, TransitVault, VaultError};
use serde_json::{Value, json};

use crate::conformance::{secret, slot};
use crate::openbao::OpenBao;

/// The keys that the standby has, and the number of requests that it still answers from them.
type OldState = Arc<Mutex<(Vec<String>, u32)>>;

struct Standby {
    server: Arc<OpenBao>,
    old: OldState,
    vault: TransitVault,
}

impl Standby {
    fn start() -> Self {
        let server = Arc::new(OpenBao::start());
        let old = OldState::default();
        let listener = TcpListener::bind("127.0.0.1:0").expect("listens");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        // The thread never ends, so it must not keep the server alive.
        let active = Arc::downgrade(&server);
        let state = Arc::clone(&old);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let Some(active) = active.upgrade() else { return };
                respond(stream.expect("connects"), active, &state);
            }
        });
        let mut options = server.options();
        options.address = TransitAddress::new(&address, "transit").expect("an address");
        let now = Box::new(|| TimeMs(0));
        let vault = TransitVault::create(&server.path("vault"), &options, now, Box::new(OsEntropy));
        Self {
            vault: vault.expect("creates"),
            server,
            old,
        }
    }

    fn lag(&self, keys: Vec<String>, requests: u32) {
        *self.old.lock().expect("no panic") = (keys, requests);
    }
}

fn respond(mut stream: TcpStream, active: Arc<OpenBao>, old: &OldState) {
    let mut reader = BufReader::new(&stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert!(reader.read_line(&mut head).expect("reads") > 0);
    }
    let lower = head.to_lowercase();
    let length = lower
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0_u8; length.map_or(0, |length| length.parse().expect("a number"))];
    reader.read_exact(&mut body).expect("reads");
    let words: Vec<&str> = head.split(' ').collect();
    let method = words[0];
    let path = words[1].trim_start_matches("/v1/");
    let (status, body) = old_answer(method, path, old).unwrap_or_else(|| {
        active.try_request(
            method,
            path,
            &serde_json::from_slice(&body).unwrap_or(Value::Null),
        )
    });
    // The test may end as soon as it has the response.
    drop(active);
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let response = format!(
        "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).expect("writes");
}

/// What OpenBao answers on a standby, or `None` if it forwards the request.
fn old_answer(method: &str, path: &str, old: &OldState) -> Option<(u16, Value)> {
    let mut old = old.lock().expect("no panic");
    old.1 = old.1.checked_sub(1)?;
    let failure = |status: u16, errors: &[&str]| Some((status, json!({ "errors": errors })));
    match (method, &path.split('/').collect::<Vec<_>>()[..]) {
        ("GET", ["transit", "keys?list=true"]) => Some((200, json!({ "data": { "keys": old.0 } }))),
        (_, [_, _, key, ..]) if old.0.iter().any(|known| known.as_str() == *key) => None,
        ("GET", ["transit", "keys", _]) => failure(404, &[]),
        ("DELETE", _) | ("POST", [.., "config"]) => failure(400, &["not found"]),
        ("POST", [_, "encrypt" | "decrypt", _]) => failure(400, &["encryption key not found"]),
        _ => None,
    }
}

#[test]
fn a_put_waits_until_the_standby_has_the_key() {
    let standby = Standby::start();
    standby.lag(Vec::new(), 6);
    standby.vault.put(slot(1), &secret(1)).expect("kept");
    assert!(standby.vault.get(slot(1)).expect("held").matches(&secret(1)));
}

#[test]
fn a_key_that_the_standby_lacks_is_neither_lost_nor_destroyed() {
    let standby = Standby::start();
    let vault = &standby.vault;
    vault.put(slot(1), &secret(1)).expect("kept");
    let keys = standby.server.keys();
    standby.lag(Vec::new(), u32::MAX);
    for error in [vault.get(slot(1)).err(), vault.destroy(slot(1)).err()] {
        let error = error.expect("the standby proves nothing");
        assert!(matches!(error, VaultError::Lagging { .. }) && error.is_transient());
    }
    assert_eq!(standby.server.keys().len(), 2, "the key and one marker");

    // The standby catches up in the middle of the call.
    standby.lag(Vec::new(), 1);
    assert_matches!(vault.get(slot(1)), Err(VaultError::Lagging { .. }));
    assert_eq!(standby.server.keys(), keys);
    assert!(vault.get(slot(1)).expect("held").matches(&secret(1)));
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    assert_eq!(standby.server.keys(), [""; 0]);
}

#[test]
fn a_deleted_key_that_a_standby_still_lists_has_not_reappeared() {
    let standby = Standby::start();
    let vault = &standby.vault;
    vault.put(slot(1), &secret(1)).expect("kept");
    let keys = standby.server.keys();
    // The status, the first listing, the two writes, the lookup and the second listing.
    standby.lag(keys.clone(), 6);
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    standby.lag(keys, 1);
    assert_eq!(vault.list().expect("lists"), []);
}
