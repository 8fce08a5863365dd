//! Certificates and tokens: what the client presents to a node, and how it reloads changed files.

use std::fs;
use std::ops::Range;
use std::time::Duration;

use eunoe_client::{
    Client, ClientCertificate, Context, ErrorCode, Pem, Retry, StreamOptions, TailEvent, TailStart, Token,
    input,
};
use tempfile::TempDir;

use crate::support::{Authority, Cluster, message};

fn bytes(pem: Pem) -> Vec<u8> {
    match pem {
        Pem::Bytes(bytes) => bytes,
        Pem::Path(_) => panic!("the context contains a path, not bytes"),
    }
}

/// The credential files of one caller.
struct Files(TempDir);

impl Files {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn pem(&self, name: &str) -> Pem {
        Pem::Path(self.0.path().join(name))
    }

    /// Writes a fresh certificate, its key and the CA certificate.
    fn certify(&self, authority: &Authority) {
        let context = authority.context(&[]);
        let own = context.certificate.unwrap();
        self.write("ca", bytes(context.ca));
        self.write("cert", bytes(own.cert));
        self.write("key", bytes(own.key));
    }

    /// Writes a client certificate that is valid during `years`.
    fn certificate_of(&self, authority: &Authority, years: Range<i32>) -> ClientCertificate {
        let (cert, key) = authority.issue(years);
        self.write("cert", cert);
        self.write("key", key);
        let cert = self.pem("cert");
        let key = self.pem("key");
        ClientCertificate { cert, key }
    }

    async fn client_with_certificate(&self, cluster: &Cluster) -> Client {
        let pem = |name| self.pem(name);
        let mut context = Context::new(
            cluster.endpoints.clone(),
            pem("ca"),
            pem("cert"),
            pem("key"),
            "acme",
        );
        context.timeouts.call = Duration::from_millis(500);
        Client::connect(context).await.unwrap()
    }

    async fn client_with_token(&self, cluster: &Cluster) -> Client {
        let token = Token::Path(self.0.path().join("token"));
        Client::connect(with_token(cluster, token)).await.unwrap()
    }
}

fn with_token(cluster: &Cluster, token: Token) -> Context {
    let ca = cluster.context().ca;
    Context::with_token(cluster.endpoints.clone(), ca, token, "acme")
}

fn bearer(token: &str) -> Option<String> {
    Some(format!("Bearer {token}"))
}

#[tokio::test]
async fn a_token_is_sent_with_every_call_and_needs_no_certificate() {
    let cluster = Cluster::start(1).await;
    let token = Token::Text("a.b.c".to_owned());
    let client = Client::connect(with_token(&cluster, token)).await.unwrap();
    client.append(message("c", "one")).await.unwrap();
    let mut appender = client.stream_append(StreamOptions::default());
    let ack = appender.send(message("c", "two")).await.unwrap();
    ack.await.unwrap();
    let start = TailStart::AfterSeq(0);
    let mut tail = client.tail(input::by_ref("r"), "support", start).await.unwrap();
    assert!(matches!(tail.next().await, Some(Ok(TailEvent::Closed(_)))));
    let _unknown = client.erasures().watch("e").next().await;
    let callers = cluster.state.callers.lock().unwrap();
    assert!(callers.len() >= 4, "{}", callers.len());
    for caller in callers.iter() {
        assert_eq!(caller.authorization, bearer("a.b.c"));
        assert_eq!(caller.certificate, None);
    }
}

#[tokio::test]
async fn a_renewed_token_replaces_a_rejected_one() {
    let cluster = Cluster::start(1).await;
    let files = Files::new();
    files.write("token", "one\n");
    let client = files.client_with_token(&cluster).await;
    cluster.state.tails.lock().unwrap().extend([vec![1], vec![2]]);
    let start = TailStart::AfterSeq(0);
    let mut tail = client.tail(input::by_ref("r"), "support", start).await.unwrap();
    assert!(matches!(tail.next().await, Some(Ok(TailEvent::Message(first))) if first.seq == 1));
    files.write("token", "two\n");
    *cluster.state.authorization.lock().unwrap() = bearer("two");
    // The tail fails after its first message and is reopened.
    assert!(matches!(tail.next().await, Some(Ok(TailEvent::Message(second))) if second.seq == 2));
    client.append(message("c", "one")).await.unwrap();
    // The number of attempts with the old token depends on when the file was last read.
    let mut authorizations = cluster.state.authorizations();
    authorizations.dedup();
    assert_eq!(authorizations, [bearer("one"), bearer("two")]);
}

#[tokio::test]
async fn a_rejected_token_is_not_retried_unless_renewed() {
    let cluster = Cluster::start(2).await;
    let files = Files::new();
    files.write("token", "one");
    let client = files.client_with_token(&cluster).await;
    *cluster.state.authorization.lock().unwrap() = bearer("two");
    // An unusable file does not count as a renewal.
    files.write("token", "");
    let error = client.append(message("c", "one")).await.err().unwrap();
    assert_eq!(
        (error.code, error.reason.as_ref()),
        (ErrorCode::Unauthenticated, "TOKEN_EXPIRED")
    );
    assert_eq!(cluster.state.authorizations(), [bearer("one")]);
}

/// Each call for a new shard goes to the next node. The first call to a node connects, which reloads the
/// files immediately.
#[tokio::test]
async fn new_connections_use_the_renewed_certificate_and_never_a_broken_one() {
    let cluster = Cluster::start(4).await;
    let files = Files::new();
    files.certify(&cluster.authority);
    let client = files.client_with_certificate(&cluster).await;
    let call = async |shard: &str| client.append(message(shard, "one")).await.unwrap();
    call("00").await;
    files.certify(&cluster.authority);
    call("01").await;
    // A certificate for another key, as in a half-finished renewal.
    let other = cluster.authority.context(&[]).certificate.unwrap();
    files.write("cert", bytes(other.cert));
    call("02").await;
    // This call goes to the first node again, which was connected with the first certificate.
    call("03").await;
    let callers = cluster.state.callers.lock().unwrap();
    let presented: Vec<_> = callers.iter().map(|caller| caller.certificate.clone()).collect();
    assert_eq!(presented.len(), 4);
    assert!(presented.iter().all(Option::is_some));
    assert_ne!(presented[0], presented[1]);
    assert_eq!(presented[1], presented[2]);
    assert_eq!(presented[1], presented[3]);
}

/// The node only closes the connection, after the client has completed the handshake.
#[tokio::test]
async fn an_out_of_date_certificate_is_reported_with_its_date_until_renewed() {
    let cluster = Cluster::start(1).await;
    let files = Files::new();
    for (years, reason, problem) in [
        (
            1990..2001,
            "CERTIFICATE_EXPIRED",
            "expired on 2001-01-01T00:00:00Z",
        ),
        (
            2990..3001,
            "CERTIFICATE_NOT_YET_VALID",
            "is not valid before 2990-01-01T00:00:00Z",
        ),
    ] {
        let mut context = cluster.context();
        context.certificate = Some(files.certificate_of(&cluster.authority, years));
        let client = Client::connect(context).await.unwrap();
        let error = client.append(message("c", "one")).await.err().unwrap();
        assert_eq!((error.reason.as_ref(), error.retry), (reason, Retry::Never));
        let path = files.0.path().join("cert");
        let expected = format!("the client certificate {} {problem}", path.display());
        assert_eq!(error.message(), expected);
        files.certify(&cluster.authority);
        client.append(message("c", "one")).await.unwrap();
    }
}

#[tokio::test]
async fn an_unreachable_cluster_does_not_hide_an_expired_certificate() {
    let authority = Authority::new();
    let files = Files::new();
    let mut context = authority.context(&["127.0.0.1:1".to_owned()]);
    context.certificate = Some(files.certificate_of(&authority, 1990..2001));
    context.timeouts.connect = Duration::from_millis(100);
    let error = Client::connect(context).await.err().unwrap();
    assert_eq!(
        (error.code, error.reason.as_ref()),
        (ErrorCode::Unavailable, "CERTIFICATE_EXPIRED")
    );
    assert!(
        error.message().contains("cannot connect to 127.0.0.1:1"),
        "{error}"
    );
}

#[tokio::test]
async fn nodes_are_no_longer_trusted_when_their_authority_was_replaced() {
    let cluster = Cluster::start(2).await;
    let files = Files::new();
    files.certify(&cluster.authority);
    let client = files.client_with_certificate(&cluster).await;
    files.write("ca", bytes(Authority::new().context(&[]).ca));
    let error = client.append(message("c", "one")).await.err().unwrap();
    assert_eq!(error.reason, "CONNECT_FAILED");
    files.write("ca", bytes(cluster.context().ca));
    client.append(message("c", "one")).await.unwrap();
}

#[tokio::test]
async fn a_malformed_token_is_rejected_without_revealing_it() {
    let cluster = Cluster::start(1).await;
    for text in [
        " \n",
        "hidden\nhidden",
        "hidden hidden",
        "hiddén hidden",
        &"hidden".repeat(3_000),
    ] {
        let context = with_token(&cluster, Token::Text(text.to_owned()));
        assert!(!format!("{context:?}").contains("hidd"), "Debug shows the token");
        let error = Client::connect(context).await.err().unwrap();
        assert_eq!(error.reason, "BAD_CONTEXT");
        assert!(!error.to_string().contains("hidd"), "{error}");
    }
    let mut anonymous = cluster.context();
    anonymous.certificate = None;
    let error = Client::connect(anonymous).await.err().unwrap();
    assert_eq!(error.reason, "BAD_CONTEXT");
}

#[tokio::test]
async fn joined_files_are_read_whole() {
    let cluster = Cluster::start(1).await;
    let mut context = cluster.context();
    let own = context.certificate.take().unwrap();
    let joined = |first: Pem, second: Pem| Pem::Bytes([bytes(first), bytes(second)].concat());
    let other = Authority::new().context(&[]);
    context.ca = joined(other.ca, context.ca);
    let both = joined(own.cert, own.key);
    let key = joined(both.clone(), other.certificate.unwrap().key);
    context.certificate = Some(ClientCertificate { cert: both, key });

    let client = Client::connect(context).await.unwrap();
    client.append(message("c", "one")).await.unwrap();
}
