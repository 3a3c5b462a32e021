//! A client of HTTP/1.1 that sends exactly the bytes that a test names, and reads an answer piece
//! by piece.

use quorate_server::Url;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::TEST_TIMEOUT;

pub(crate) struct Connection(BufReader<TcpStream>);

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) code: u16,
    head: String,
    pub(crate) body: String,
}

impl Answer {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).expect(&self.body)
    }
}

pub(crate) async fn connect(url: &Url) -> TcpStream {
    TcpStream::connect(url.to_string().replace("http://", "")).await.expect("it listens")
}

/// The whole answer to a request such as `POST /v3/kv/put`.
pub(crate) async fn request(url: &Url, line: &str, headers: &[&str], body: &str) -> Answer {
    let length = format!("content-length: {}", body.len());
    let mut connection = Connection::begin(url, line, &[headers, &[&length]].concat()).await;
    connection.send(body).await;
    connection.answer().await
}

pub(crate) async fn get(url: &Url, path: &str) -> Answer {
    request(url, &format!("GET {path}"), &[], "").await
}

impl Connection {
    /// Connects, and sends the head of a request.
    pub(crate) async fn begin(url: &Url, line: &str, headers: &[&str]) -> Connection {
        let mut connection = Connection(BufReader::new(connect(url).await));
        let has_host = headers.iter().any(|header| header.starts_with("host:"));
        let headers = headers.iter().chain((!has_host).then_some(&"host: test"));
        let headers: String = headers.flat_map(|header| [header, "\r\n"]).collect();
        connection.send(&format!("{line} HTTP/1.1\r\n{headers}\r\n")).await;
        connection
    }

    pub(crate) async fn send(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.expect("the server reads");
    }

    /// Sends a piece of a chunked body. An empty one ends the body.
    pub(crate) async fn send_chunk(&mut self, text: &str) {
        self.send(&format!("{:x}\r\n{text}\r\n", text.len())).await;
    }

    /// The answer without its body.
    pub(crate) async fn head(&mut self) -> Answer {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head += &self.line().await;
        }
        Answer { code: head[9..12].parse().expect("a code"), head, body: String::new() }
    }

    pub(crate) async fn answer(&mut self) -> Answer {
        let mut answer = self.head().await;
        match answer.header("content-length") {
            Some(length) => answer.body = self.text(length.parse().expect("a length")).await,
            None => {
                while let Some(chunk) = self.chunk().await {
                    answer.body += &chunk;
                }
            }
        }
        answer
    }

    /// The next piece of a chunked answer, unless it has ended.
    pub(crate) async fn chunk(&mut self) -> Option<String> {
        let length = usize::from_str_radix(self.line().await.trim(), 16).expect("a length");
        let chunk = self.text(length).await;
        self.line().await;
        (length > 0).then_some(chunk)
    }

    async fn line(&mut self) -> String {
        let mut line = String::new();
        let read =
            timeout(TEST_TIMEOUT, self.0.read_line(&mut line)).await.expect("it comes in time");
        assert!(read.expect("it is UTF-8") > 0, "the server has closed the connection");
        line
    }

    async fn text(&mut self, length: usize) -> String {
        let mut bytes = vec![0; length];
        let read = timeout(TEST_TIMEOUT, self.0.read_exact(&mut bytes)).await;
        read.expect("it comes in time").expect("it is whole");
        String::from_utf8(bytes).expect("it is UTF-8")
    }
}
