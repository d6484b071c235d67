//! The least that an API server could do: TLS, constant answers of the real length, and one shared fsync for waiting writes.

use std::cell::RefCell;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::stream::{FuturesUnordered, StreamExt};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::broadcast;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::connection::Access;
use crate::servers::{admin_access, local_pki};

const EVENT_BYTES: usize = 480;
/// As long as Balsa gathers events for 200 watchers.
const GATHER: Duration = Duration::from_millis(10);
const CHUNK_BYTES: usize = 64 << 10;

/// Its thread lives as long as the benchmark.
pub struct Floor {
    pub access: Access,
    thread: PathBuf,
}

struct Server {
    tls: TlsAcceptor,
    /// Each is for the requests whose head contains the text.
    answers: Vec<(&'static str, Vec<u8>)>,
    log: File,
    unsynced: RefCell<Vec<u8>>,
    events: broadcast::Sender<Arc<str>>,
}

impl Floor {
    /// `lengths` pairs a marker with a body size. A request gets the size of the first marker in its request line or headers.
    pub fn start(dir: &Path, lengths: &[(&'static str, usize)]) -> Result<Self> {
        let pki = local_pki(dir)?;
        let files = pki.serving_files();
        let tls =
            rustls::ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
                .with_safe_default_protocol_versions()?
                .with_no_client_auth()
                .with_single_cert(
                    vec![CertificateDer::from_pem_file(files.certificate)?],
                    PrivateKeyDer::from_pem_file(files.key)?,
                )?;
        let server = Server {
            tls: Arc::new(tls).into(),
            answers: lengths.iter().map(|&(mark, length)| (mark, answer(length))).collect(),
            log: File::create(dir.join("floor"))?,
            unsynced: RefCell::default(),
            events: broadcast::Sender::new(1024),
        };
        let own = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (listener, (tell, told)) =
            (own.block_on(TcpListener::bind("127.0.0.1:0"))?, std::sync::mpsc::channel());
        let access = admin_access(&pki, listener.local_addr()?.port())?;
        std::thread::spawn(move || {
            tell.send(std::fs::canonicalize("/proc/thread-self")).map(|()| own.block_on(server.run(listener)))
        });
        Ok(Self { access, thread: told.recv()?? })
    }

    pub fn cpu_seconds(&self) -> f64 {
        let stat = std::fs::read_to_string(self.thread.join("schedstat")).unwrap_or_default();
        stat.split(' ').next().and_then(|nanos| nanos.parse().ok()).unwrap_or(f64::NAN) / 1e9
    }
}

fn answer(length: usize) -> Vec<u8> {
    let mut body = br#"{"metadata":{"resourceVersion":"1"}}"#.to_vec();
    body.resize(length, b' ');
    HEAD.iter().copied().chain(body.chunks(CHUNK_BYTES).chain([&[][..]]).flat_map(chunk)).collect()
}

const HEAD: &[u8] = b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";

fn chunk(bytes: &[u8]) -> Vec<u8> {
    [format!("{:x}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat()
}

async fn send(stream: &mut TlsStream<TcpStream>, bytes: &[u8]) -> std::io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

impl Server {
    async fn run(&self, listener: TcpListener) {
        let mut open = FuturesUnordered::new();
        loop {
            tokio::select! {
                Ok((stream, _)) = listener.accept() => open.push(self.serve(stream)),
                Some(_) = open.next() => {}
            }
        }
    }

    async fn serve(&self, stream: TcpStream) -> Result<()> {
        stream.set_nodelay(true)?;
        let (mut stream, mut head) = (self.tls.accept(stream).await?, String::new());
        loop {
            head.clear();
            while !head.ends_with("\r\n\r\n") {
                ensure!(stream.read_line(&mut head).await? > 0, "the client has left");
            }
            // Our client's last header is the length.
            let mut body = vec![0; head.split_whitespace().next_back().context("no length")?.parse()?];
            stream.read_exact(&mut body).await?;
            if head.contains("watch=1") {
                return self.watch(stream).await;
            }
            let (_, answer) =
                self.answers.iter().find(|(mark, _)| head.contains(mark)).context("no answer")?;
            if !body.is_empty() {
                self.sync(answer).await?;
            }
            if head.contains("/watched/") && head.starts_with("PATCH") {
                self.events.send(format!("{:EVENT_BYTES$}\n", str::from_utf8(&body)?).into())?;
            }
            send(&mut stream, answer).await?;
        }
    }

    async fn sync(&self, object: &[u8]) -> std::io::Result<()> {
        self.unsynced.borrow_mut().extend_from_slice(object);
        tokio::task::yield_now().await;
        let waiting = self.unsynced.take();
        if waiting.is_empty() {
            Ok(())
        } else {
            self.log.write_all_at(&waiting, 0).and_then(|()| self.log.sync_data())
        }
    }

    async fn watch(&self, mut stream: TlsStream<TcpStream>) -> Result<()> {
        let mut events = self.events.subscribe();
        send(&mut stream, HEAD).await?;
        loop {
            let first =
                tokio::select! { event = events.recv() => event?, _ = stream.read_u8() => return Ok(()) };
            let lines = Vec::from_iter(std::iter::successors(Some(first), |_| events.try_recv().ok()));
            send(&mut stream, &chunk(lines.concat().as_bytes())).await?;
            tokio::time::sleep(GATHER).await;
        }
    }
}
