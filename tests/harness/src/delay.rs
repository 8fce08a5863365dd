//! Delays the bytes of a connection as distance does: later bytes do not wait for the arrival of earlier ones.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

const BUFFER_BYTES: usize = 64 << 10;
/// The reads that can be under way in one direction.
const IN_TRANSIT_MAX: usize = 128;

/// Forwards one direction of a connection, and its close. `before_write` can hold each arrival back.
pub(crate) async fn forward<F: Future<Output = ()>>(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    delay: impl Fn() -> Duration,
    before_write: impl Fn() -> F,
) {
    let (sent, mut in_transit) = mpsc::channel(IN_TRANSIT_MAX);
    let send = async {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let read = from.read(&mut buffer).await.unwrap_or_default();
            let arrival = Instant::now() + delay();
            if sent.send((arrival, buffer[..read].to_vec())).await.is_err() || read == 0 {
                return std::future::pending().await;
            }
        }
    };
    let deliver = async {
        while let Some((arrival, bytes)) = in_transit.recv().await {
            if arrival > Instant::now() {
                sleep_until(arrival).await;
            }
            before_write().await;
            // The other direction detects that `to` has closed.
            if bytes.is_empty() || to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = deliver => {}
        () = send => {}
    }
}

/// A port whose connections reach another with a delay. Dropping this closes them.
pub struct DelayedPort {
    port: u16,
    delay: watch::Sender<Duration>,
    _task: JoinSet<()>,
}

impl DelayedPort {
    /// Starts it on loopback, without a delay.
    ///
    /// # Errors
    ///
    /// If no port is free.
    pub async fn start(to: SocketAddr) -> io::Result<Self> {
        Self::start_at((Ipv4Addr::LOCALHOST, 0).into(), to).await
    }

    /// Like [`Self::start`], on a given address.
    pub(crate) async fn start_at(address: SocketAddr, to: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let port = listener.local_addr()?.port();
        let (delay, current) = watch::channel(Duration::ZERO);
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(relay(stream, to, current.clone()));
            }
        });
        Ok(Self {
            port,
            delay,
            _task: task,
        })
    }

    /// The port to connect to.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Sets the delay of each direction.
    pub fn set_delay(&self, delay: Duration) {
        self.delay.send_replace(delay);
    }
}

async fn relay(caller: TcpStream, to: SocketAddr, delay: watch::Receiver<Duration>) -> io::Result<()> {
    let onward = TcpStream::connect(to).await?;
    caller.set_nodelay(true)?;
    onward.set_nodelay(true)?;
    let (from_caller, to_caller) = caller.into_split();
    let (from_server, to_server) = onward.into_split();
    let one_way = |from, to| forward(from, to, || *delay.borrow(), || async {});
    tokio::join!(one_way(from_caller, to_server), one_way(from_server, to_caller));
    Ok(())
}
