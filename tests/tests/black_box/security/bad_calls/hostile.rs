//! Denial-of-service resistance: idle connections, floods and malformed frames. Meanwhile the same node must
//! keep serving a legitimate client, keep rejecting unauthorised clients, and stay within its resource
//! limits.

use std::io;
use std::iter::repeat_n;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_client::Client;
use eunoe_tests::cluster::Usage;
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use super::caller::{Address, connect_as_attacker};
use super::world::{World, message};
use super::{TENANT, identity};

/// The node under attack.
const NODE: u64 = 1;
/// The configured connection limit per address, plus a margin for other clients.
const EXTRA_OPEN_FILES_MAX: u64 = 1_024 + 256;
/// Far above what the attacks should cost, and far below what they would cost if the node retained their
/// data.
const EXTRA_MEMORY_MAX: u64 = 512 << 20;
const IDLE_CONNECTIONS: usize = 1_500;
const HALF_REQUESTS: usize = 200;
const STREAMS: u32 = 20_000;
/// Interval between the legitimate client's messages. It leaves part of the tenant's quota for other calls.
const PACE: Duration = Duration::from_millis(10);
/// Maximum duration of a flood.
const FLOOD_TIME: Duration = Duration::from_secs(10);

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn legitimate_client_is_served_during_denial_of_service() {
    let world = World::start().await;
    let honest = world.cluster.client_of(NODE, TENANT).await;
    let target = Target {
        before: usage(&world),
        appended: AtomicU64::new(0),
        world: &world,
    };
    tokio::select! {
        () = target.append_continuously(&honest) => panic!("the legitimate client stopped"),
        () = target.attack() => {}
    }
}

fn usage(world: &World) -> Usage {
    world.cluster.meter().read()[&NODE]
}

struct Target<'a> {
    world: &'a World,
    before: Usage,
    /// Number of messages that the legitimate client has appended.
    appended: AtomicU64,
}

impl Target<'_> {
    async fn append_continuously(&self, honest: &Client) {
        let mut pace = tokio::time::interval(PACE);
        for number in 1_000..u64::MAX {
            pace.tick().await;
            let input = message(&self.world.open, "anna", number);
            honest.append(input).await.unwrap();
            self.appended.fetch_add(1, Ordering::Relaxed);
        }
    }

    async fn attack(&self) {
        let node = &self.world.addresses[0];
        let idle = open_idle_connections(node).await;
        self.assert_healthy("idle connections").await;
        self.assert_rejects_bad_credentials(node).await;
        drop(idle);
        let half = self.half_requests(node).await;
        self.assert_healthy("unfinished requests").await;
        self.assert_rejects_bad_credentials(node).await;
        drop(half);
        for reset in [false, true] {
            let flood = self.flood(node, reset).await;
            self.assert_healthy("a flood of requests").await;
            drop(flood);
        }
        for (name, frames) in malformed_inputs() {
            self.send_until_cut_off(node, name, &frames).await;
            self.assert_healthy(name).await;
        }
    }

    /// Asserts that the legitimate client makes progress and that the node stays within its limits.
    async fn assert_healthy(&self, attack: &str) {
        let goal = self.appended.load(Ordering::Relaxed) + 10;
        until_true(attack, async || self.appended.load(Ordering::Relaxed) >= goal).await;
        let now = usage(self.world);
        eprintln!("{attack}: {now:?}, baseline {:?}", self.before);
        assert!(
            now.open_files <= self.before.open_files + EXTRA_OPEN_FILES_MAX,
            "{attack}"
        );
        assert!(
            now.memory_bytes <= self.before.memory_bytes + EXTRA_MEMORY_MAX,
            "{attack}"
        );
    }

    /// Asserts that callers with invalid or insufficient credentials get the expected error, each on a new
    /// connection.
    async fn assert_rejects_bad_credentials(&self, node: &Address) {
        let unauthenticated = identity::unauthenticated(self.world);
        let people = identity::people(self.world);
        for row in unauthenticated.iter().chain(&people) {
            assert_eq!(row.mismatch(node).await, None);
        }
    }

    /// Opens an HTTP/2 connection with a valid certificate.
    async fn connect(&self, node: &Address) -> TlsStream<TcpStream> {
        let caller = self.world.certified("platform");
        // Connections from the previous attack count towards the limit until the node sees them close.
        let mut connection = until("the node accepts the attacker's connection", async || {
            caller.raw(node).await.ok()
        })
        .await;
        let preface = [PREFACE, &frame(SETTINGS, 0, 0, &[])].concat();
        connection.write_all(&preface).await.unwrap();
        connection
    }

    async fn half_requests(&self, node: &Address) -> Vec<TlsStream<TcpStream>> {
        let mut connections = Vec::new();
        for _ in 0..HALF_REQUESTS {
            let mut connection = self.connect(node).await;
            let half = frame(HEADERS, 0, 1, &request());
            connection.write_all(&half).await.unwrap();
            connections.push(connection);
        }
        connections
    }

    /// Sends requests on one connection that never finish or, with `reset`, are cancelled immediately (rapid
    /// reset).
    async fn flood(&self, node: &Address, reset: bool) -> TlsStream<TcpStream> {
        let mut connection = self.connect(node).await;
        let requests = async {
            for stream in (1..2 * STREAMS).step_by(2) {
                let mut frames = frame(HEADERS, END_HEADERS, stream, &request());
                if reset {
                    frames.extend(frame(RST_STREAM, 0, stream, &[0, 0, 0, 8]));
                }
                connection.write_all(&frames).await?;
            }
            Ok::<_, io::Error>(())
        };
        // The node may close the connection, or block until its responses are read, which never happens.
        let _sent = tokio::time::timeout(FLOOD_TIME, requests).await;
        connection
    }

    async fn send_until_cut_off(&self, node: &Address, name: &str, frames: &[u8]) {
        let (mut from, mut to) = tokio::io::split(self.connect(node).await);
        let _sent = tokio::time::timeout(WAIT_TIMEOUT, to.write_all(frames)).await;
        let end = tokio::time::timeout(WAIT_TIMEOUT, from.read_to_end(&mut Vec::new())).await;
        assert!(end.is_ok(), "the node did not close the connection after {name}");
    }
}

/// Opens more connections than one address is allowed, each with a partial TLS record header.
async fn open_idle_connections(node: &Address) -> Vec<TcpStream> {
    let mut connections = Vec::new();
    for _ in 0..IDLE_CONNECTIONS {
        let mut connection = connect_as_attacker(node).await.unwrap();
        // Connections beyond the limit are already closed.
        let _sent = connection.write_all(&[22, 3]).await;
        connections.push(connection);
    }
    connections
}

/// Malformed input that no legitimate client sends.
fn malformed_inputs() -> [(&'static str, Vec<u8>); 3] {
    let endless = frame(CONTINUATION, 0, 1, &[0; 16_000]);
    let mut headers = frame(HEADERS, 0, 1, &request());
    headers.extend(repeat_n(endless, 2_000).flatten());
    [
        (
            "a frame of 16 MiB",
            [&[0xff; 3][..], &[0; 6], &[0; 100_000]].concat(),
        ),
        ("garbage bytes", vec![0x5a; 100_000]),
        ("endless headers", headers),
    ]
}

/// Encodes an HTTP/2 frame.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The HPACK header block of a call, encoded without the dynamic table.
fn request() -> Vec<u8> {
    // POST and https come from the static table. The path, the host and the content type follow.
    let mut block = vec![0x83, 0x87];
    let fields: [(&[u8], &str); 3] = [
        (&[0x04], "/eunoe.chat.v1.ChatService/AppendMessage"),
        (&[0x01], "localhost"),
        (&[0x0f, 0x10], "application/grpc"),
    ];
    for (name, value) in fields {
        block.extend(name);
        block.push(u8::try_from(value.len()).unwrap());
        block.extend(value.as_bytes());
    }
    block
}
