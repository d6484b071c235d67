//! Sends the load generator's HTTP/1.1 requests with little overhead.
//!
//! The servers and the clients share the processors, so that what a client takes is missing where it is measured. This one writes a
//! request as text and looks for the end of the answer. *Not* for anything but measuring.

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use balsa_apiserver::pki::CertKey;
use balsa_base::{server_cert, tls_client};
use bytes::{Buf, BytesMut};
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The largest record of TLS.
const RECORD_BYTES: usize = 16 * 1024;

/// Where a server is, and who asks.
#[derive(Clone)]
pub struct Access {
    port: u16,
    tls: TlsConnector,
}

impl Access {
    pub fn new(port: u16, ca_pem: &str, client: &CertKey) -> Result<Self> {
        let roots = server_cert::roots(ca_pem.as_bytes()).context("read the CA")?;
        let identity = (client.cert_pem.as_bytes(), client.key_pem.as_bytes());
        let config = tls_client::config(server_cert::verifier(roots), Some(identity))
            .context("use the certificate")?;
        Ok(Self { port, tls: TlsConnector::from(Arc::new(config)) })
    }
}

pub struct Connection {
    stream: TlsStream<BufReader<TcpStream>>,
    input: BytesMut,
    output: Vec<u8>,
    /// The media type that answers are asked in.
    pub accept: &'static str,
}

pub struct Answer {
    pub code: u16,
    /// Of a body in chunks only the first is kept: copying a long list would cost as much as serving it.
    pub body: BytesMut,
    pub length: usize,
}

impl Connection {
    pub async fn open(access: &Access) -> Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", access.port)).await.context("connect")?;
        stream.set_nodelay(true).context("set an option of the connection")?;
        let name = ServerName::try_from("localhost").context("name the server")?;
        // rustls reads 4 KiB at a time.
        let stream = BufReader::with_capacity(8 * RECORD_BYTES, stream);
        let stream = access.tls.connect(name, stream).await.context("secure the connection")?;
        Ok(Self {
            stream,
            input: BytesMut::with_capacity(1 << 16),
            output: Vec::new(),
            accept: "application/json",
        })
    }

    pub async fn ask(&mut self, method: &str, path: &str, content_type: &str, body: &str) -> Result<Answer> {
        let (code, length) = self.begin(method, path, content_type, body).await?;
        let mut answer = Answer { code, body: BytesMut::new(), length: 0 };
        let take = |piece: BytesMut| {
            if answer.length == 0 {
                answer.body.extend_from_slice(&piece);
            }
            answer.length += piece.len();
        };
        self.body(length, take).await?;
        Ok(answer)
    }

    /// The whole JSON body of an answer that must be a success.
    pub async fn get(&mut self, path: &str) -> Result<Value> {
        let (code, length) = self.begin("GET", path, "", "").await?;
        let mut body = BytesMut::new();
        self.body(length, |piece| body.unsplit(piece)).await?;
        ensure!(code == 200, "GET {path}: {}", String::from_utf8_lossy(&body));
        serde_json::from_slice(&body).with_context(|| format!("read {path}"))
    }

    async fn body(&mut self, length: Length, mut take: impl FnMut(BytesMut)) -> Result<()> {
        match length {
            Length::Bytes(bytes) => {
                while self.input.len() < bytes {
                    self.read().await?;
                }
                take(self.input.split_to(bytes));
            }
            Length::Chunks => {
                while let Some(piece) = self.chunk().await? {
                    take(piece);
                }
            }
        }
        Ok(())
    }

    /// Begins a watch, whose events come by [`Connection::chunk`].
    pub async fn watch(&mut self, path: &str) -> Result<()> {
        let (code, _) = self.begin("GET", path, "", "").await?;
        ensure!(code == 200, "a watch was answered {code}");
        Ok(())
    }

    async fn begin(
        &mut self,
        method: &str,
        path: &str,
        content_type: &str,
        body: &str,
    ) -> Result<(u16, Length)> {
        self.output.clear();
        let head = format!(
            "{method} {path} HTTP/1.1\r\nhost: localhost\r\naccept: {}\r\ncontent-type: {content_type}\r\n\
             content-length: {}\r\n\r\n",
            self.accept,
            body.len()
        );
        self.output.extend_from_slice(head.as_bytes());
        self.output.extend_from_slice(body.as_bytes());
        self.stream.write_all(&self.output).await.context("send")?;
        self.stream.flush().await.context("send")?;
        let head = self.through(b"\r\n\r\n").await?;
        let head = String::from_utf8_lossy(&head).to_ascii_lowercase();
        let code = head.get(9..12).and_then(|code| code.parse().ok()).context("no status line")?;
        let length = head.lines().find_map(|line| line.strip_prefix("content-length:"));
        match length {
            Some(bytes) => Ok((code, Length::Bytes(bytes.trim().parse().context("a length is no number")?))),
            None if head.contains("transfer-encoding: chunked") => Ok((code, Length::Chunks)),
            None => bail!("the answer has no end"),
        }
    }

    /// The next chunk; None at the end of the answer.
    pub async fn chunk(&mut self) -> Result<Option<BytesMut>> {
        let line = self.through(b"\r\n").await?;
        let size = std::str::from_utf8(&line).unwrap_or_default().trim();
        let bytes = usize::from_str_radix(size, 16).context("a chunk without its size")?;
        while self.input.len() < bytes + 2 {
            self.read().await?;
        }
        let piece = self.input.split_to(bytes);
        self.input.advance(2);
        Ok((bytes > 0).then_some(piece))
    }

    /// Takes the input up to and including `end`.
    async fn through<const N: usize>(&mut self, end: &[u8; N]) -> Result<BytesMut> {
        loop {
            match self.input.windows(N).position(|window| window == end) {
                Some(at) => return Ok(self.input.split_to(at + N)),
                None => self.read().await?,
            }
        }
    }

    async fn read(&mut self) -> Result<()> {
        self.input.reserve(RECORD_BYTES);
        let count = self.stream.read_buf(&mut self.input).await.context("receive")?;
        ensure!(count > 0, "the connection ended");
        Ok(())
    }
}

/// A create or a merge patch that must succeed.
pub struct Write {
    method: &'static str,
    content_type: &'static str,
    path: String,
    body: String,
}

impl Write {
    pub fn create(path: impl Into<String>, object: &Value) -> Self {
        Self { method: "POST", content_type: "application/json", path: path.into(), body: object.to_string() }
    }

    pub fn patch(path: String, patch: &Value) -> Self {
        Self { method: "PATCH", content_type: "application/merge-patch+json", path, body: patch.to_string() }
    }

    pub async fn send(&self, connection: &mut Connection) -> Result<()> {
        let Self { method, content_type, path, body } = self;
        let answer = connection.ask(method, path, content_type, body).await?;
        ensure!(answer.code < 300, "{method} {path}: {}", String::from_utf8_lossy(&answer.body));
        Ok(())
    }
}

enum Length {
    Bytes(usize),
    Chunks,
}
