//! An HTTP server on loopback that records its requests and acts as a bucket or an issuer of credentials.

use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The request line and the headers of a request.
#[derive(Clone, Debug)]
pub(crate) struct Request(pub(crate) String);

impl Request {
    pub(crate) fn line(&self) -> &str {
        self.0.lines().next().unwrap()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.0.lines().filter_map(|line| line.split_once(": "));
        headers
            .find(|(key, _)| key.eq_ignore_ascii_case(name))
            .map(|(_, value)| value)
    }
}

/// It stops with the test's runtime.
pub(crate) struct Mock {
    pub(crate) url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Mock {
    /// Starts a server that answers each request with the status and body that `respond` returns.
    pub(crate) async fn start(respond: impl Fn(&Request) -> (u16, String) + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&requests);
        tokio::spawn(async move {
            loop {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let Some(request) = read(&mut stream).await else {
                    continue;
                };
                let (status, body) = respond(&request);
                recorded.lock().unwrap().push(request);
                let head = format!("HTTP/1.1 {status} Mock\r\netag: \"1\"\r\nconnection: close");
                let response = format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                let _client_may_be_gone = stream.write_all(response.as_bytes()).await;
            }
        });
        Self { url, requests }
    }

    /// Starts an empty bucket that accepts every upload.
    pub(crate) async fn bucket() -> Self {
        let result = "<Result><UploadId>1</UploadId><ETag>1</ETag></Result>";
        Self::start(move |_| (200, result.to_owned())).await
    }

    /// Returns the requests since the last call.
    pub(crate) fn take(&self) -> Vec<Request> {
        std::mem::take(&mut *self.requests.lock().unwrap())
    }
}

async fn read(stream: &mut BufReader<TcpStream>) -> Option<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream
            .read_line(&mut head)
            .await
            .ok()
            .filter(|bytes| *bytes > 0)?;
    }
    let request = Request(head);
    let bytes: usize = request
        .header("content-length")
        .map_or(0, |bytes| bytes.parse().unwrap());
    let mut body = vec![0; bytes];
    stream.read_exact(&mut body).await.ok()?;
    Some(request)
}
