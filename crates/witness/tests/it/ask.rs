//! How the client handles witnesses that are broken, lie or redirect it.

use std::assert_matches;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::thread::JoinHandle;

use eunoe_evidence::merkle::{Hash, leaf_hash, root_at};
use eunoe_evidence::{Checkpoint, Cosigner, KeyName, LogKey, SignedCheckpoint, prove_consistency};
use eunoe_witness::{ClientError, CosignRequestError, Cosignature, WitnessClient, WitnessUrl};

type CosignResult = Result<Cosignature, CosignRequestError<Unprovable>>;

#[derive(Debug, thiserror::Error)]
#[error("no proof")]
struct Unprovable;

fn cosigner(name: &str) -> Cosigner {
    Cosigner::from_seed(KeyName::new(name).unwrap(), &[2; 32]).unwrap()
}

fn signed(size: u64) -> SignedCheckpoint {
    let root = root_at(&leaves()[..], size).unwrap();
    let checkpoint = Checkpoint::new("log", size, root, Vec::new()).unwrap();
    let key = LogKey::from_seed(KeyName::new("log").unwrap(), &[1; 32]).unwrap();
    let line = key.sign(&checkpoint).unwrap();
    SignedCheckpoint::new(checkpoint, vec![line]).unwrap()
}

fn leaves() -> Vec<Hash> {
    (0..20_u8).map(|index| leaf_hash(&[index])).collect()
}

fn prove(old: u64, new: u64) -> Result<Vec<Hash>, Unprovable> {
    prove_consistency(&leaves()[..], old, new).map_err(|_| Unprovable)
}

/// Starts a fake witness that sends these responses, each on its own connection, and returns the requests it
/// received.
fn fake_witness(answers: Vec<String>) -> (WitnessClient, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = WitnessUrl::new(&format!("http://{}/w", listener.local_addr().unwrap())).unwrap();
    let client = WitnessClient::new(&url, cosigner("w").verifier().clone(), None).unwrap();
    let serve = move || answers.iter().map(|answer| exchange(&listener, answer)).collect();
    (client, std::thread::spawn(serve))
}

fn exchange(listener: &TcpListener, answer: &str) -> String {
    let (mut stream, _) = listener.accept().unwrap();
    let mut request = Vec::new();
    let mut byte = [0];
    // The last byte of a checkpoint is the newline after its only signature line.
    while !String::from_utf8_lossy(&request).contains("\n— log ") || byte != *b"\n" {
        stream.read_exact(&mut byte).unwrap();
        request.push(byte[0]);
    }
    // The client may have stopped reading and disconnected.
    let _ = stream.write_all(answer.as_bytes());
    String::from_utf8(request).unwrap()
}

fn http(status: u16, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}")
}

fn cosigned(name: &str, size: u64) -> String {
    let line = cosigner(name).cosign(signed(size).checkpoint(), 7).unwrap();
    http(200, &format!("{line}\n"))
}

/// Requests a cosignature for 9 leaves. Returns the result and the old size of each request sent.
fn cosign_with_responses(answers: Vec<String>) -> (CosignResult, Vec<String>) {
    let (client, served) = fake_witness(answers);
    let result = client.request_cosignature(&signed(9), prove);
    let requests = served.join().unwrap();
    let old = |request: String| {
        assert!(
            request.starts_with("POST /w/add-checkpoint HTTP/1.1\r\n"),
            "{request}"
        );
        let body = request.split_once("\r\n\r\n").unwrap().1;
        body.lines().next().unwrap().to_owned()
    };
    (result, requests.into_iter().map(old).collect())
}

#[test]
fn client_retries_from_the_size_the_witness_reports() {
    let (result, old) = cosign_with_responses(vec![http(409, "5\n"), cosigned("w", 9)]);
    assert_eq!(
        (result.unwrap().time_s, old),
        (7, vec!["old 0".to_owned(), "old 5".to_owned()])
    );
    // The next call starts from the size that was last cosigned.
    let (client, served) = fake_witness(vec![cosigned("w", 9), cosigned("w", 11)]);
    client.request_cosignature(&signed(9), prove).unwrap();
    client.request_cosignature(&signed(11), prove).unwrap();
    assert!(served.join().unwrap()[1].contains("\r\n\r\nold 9\n"));
}

#[test]
fn client_sends_at_most_two_requests() {
    let (result, _) = cosign_with_responses(vec![http(409, "5\n"), http(409, "6\n")]);
    assert_matches!(result, Err(CosignRequestError::Moved(6)), "{result:?}");
    let (result, _) = cosign_with_responses(vec![http(409, "5\n"), http(409, "5\n")]);
    assert_matches!(result, Err(CosignRequestError::Contradicted(5)), "{result:?}");
    let (result, _) = cosign_with_responses(vec![http(409, "0\n")]);
    assert_matches!(result, Err(CosignRequestError::Contradicted(0)), "{result:?}");
    let (result, _) = cosign_with_responses(vec![http(409, "10\n")]);
    assert_matches!(result, Err(CosignRequestError::Ahead(10)), "{result:?}");
}

#[test]
fn cosignature_must_match_the_key_and_the_checkpoint() {
    let mut wrong_name = cosigned("v", 9);
    for answer in [cosigned("w", 8), std::mem::take(&mut wrong_name)] {
        let (result, _) = cosign_with_responses(vec![answer]);
        assert_matches!(result, Err(CosignRequestError::NotCosigned), "{result:?}");
    }
}

#[test]
fn rejections_redirects_and_garbage_give_distinct_errors() {
    for status in [400, 403, 404, 422] {
        let (result, _) = cosign_with_responses(vec![http(status, "no")]);
        assert_matches!(
            result, Err(CosignRequestError::Refused(actual)) if actual == status,
            "{result:?}"
        );
    }
    let redirect_target = TcpListener::bind("127.0.0.1:0").unwrap();
    let redirect = format!(
        "HTTP/1.1 307 X\r\nlocation: http://{}/\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
        redirect_target.local_addr().unwrap()
    );
    let endless = format!(
        "HTTP/1.1 200 X\r\nconnection: close\r\n\r\n{}",
        "x".repeat(300 * 1024)
    );
    for answer in [redirect, endless, http(200, ""), http(500, ""), http(409, "x")] {
        let (result, _) = cosign_with_responses(vec![answer]);
        assert_matches!(result, Err(CosignRequestError::Answer(_)), "{result:?}");
    }
    redirect_target.set_nonblocking(true).unwrap();
    assert!(
        redirect_target.accept().is_err(),
        "the client followed a redirect"
    );
    for answer in [
        "",
        "HTTP/1.1 200 X\r\ncontent-length: 100\r\n\r\nshort",
        "nonsense\r\n\r\n",
    ] {
        let (result, _) = cosign_with_responses(vec![answer.to_owned()]);
        assert_matches!(result, Err(CosignRequestError::Unreachable(_)), "{result:?}");
    }
}

#[test]
fn no_request_is_sent_without_a_proof() {
    let (client, served) = fake_witness(Vec::new());
    let result = client.request_cosignature(&signed(9), |_, _| Err(Unprovable));
    assert_matches!(result, Err(CosignRequestError::Prove(Unprovable)), "{result:?}");
    served.join().unwrap();
}

#[test]
fn client_requires_a_cosignature_key_and_ca_certificates() {
    let log = LogKey::from_seed(KeyName::new("log").unwrap(), &[1; 32]).unwrap();
    let http = "http://w.example";
    let https = "https://w.example";
    let url = |url| WitnessUrl::new(url).unwrap();
    let error = WitnessClient::new(&url(http), log.verifier().clone(), None).err();
    assert_matches!(error, Some(ClientError::NotACosigner), "{error:?}");
    let key = cosigner("w").verifier().clone();
    let error = WitnessClient::new(&url(https), key.clone(), None).err();
    assert_matches!(error, Some(ClientError::NoAuthorities), "{error:?}");
    let file = tempfile::NamedTempFile::new().unwrap();
    let error = WitnessClient::new(&url(https), key, Some(file.path())).err();
    assert_matches!(error, Some(ClientError::NoCertificate { .. }), "{error:?}");
}
