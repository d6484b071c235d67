//! The floor of a row: a server that has the store's HTTP/2 stack, and answers every message with the same bytes.
//!
//! It also does the least that a majority of three needs. Waiting reads share one round trip to a second thread. Waiting writes
//! share one too, with a sync at each end.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::{Process, eventually};
use balsa_store::config::{PemFiles, Serving, Url};
use balsa_store::net::listen::Listener;
use balsa_store::net::tls::{self, TlsChoice};
use bytes::Bytes;
use clap::ValueEnum;
use futures::{FutureExt, StreamExt, TryStreamExt};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tonic::body::Body;

const HOST: &str = "127.0.0.1";
const PORT: u16 = 24_390;
/// More than the clients of any row.
const QUEUE: usize = 1024;
const RECORD: [u8; 512] = [1; 512];

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Quorum {
    None,
    RoundTrip,
    Sync,
}

#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Holds the file `answer`, and gets the logs and certificates
    dir: PathBuf,
    quorum: Quorum,
    #[arg(long)]
    tls: bool,
}

/// Starts this program as the server. Returns it with its endpoint.
pub(super) fn start(dir: &Path, answer: &[u8], quorum: Quorum, tls: bool) -> Result<(Process, String)> {
    std::fs::write(
        dir.join("answer"),
        [&[0][..], &u32::try_from(answer.len())?.to_be_bytes(), answer].concat(),
    )?;
    let quorum = quorum.to_possible_value().context("name the kind of quorum")?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("store-floor").arg(dir).arg(quorum.get_name()).args(tls.then_some("--tls"));
    let server = Process::start(&mut command, &dir.join("floor.log"))?;
    eventually("the floor's server", Duration::from_secs(30), || {
        Ok(std::net::TcpStream::connect((HOST, PORT))?)
    })
    .with_context(|| server.log_tail(10))?;
    Ok((server, Url { tls, ..Url::tcp(HOST, PORT) }.to_string()))
}

/// Serves until it is killed.
#[tokio::main]
pub async fn serve(options: &Options) -> Result<()> {
    let answer = Bytes::from(std::fs::read(options.dir.join("answer"))?);
    let url = Url { tls: options.tls, ..Url::tcp(HOST, PORT) };
    let files = PemFiles { self_signed_years: Some(1), ..PemFiles::default() };
    let tls = tls::inbound(
        &tls::complete(&files, &options.dir, std::slice::from_ref(&url))?,
        &TlsChoice::default(),
    )?;
    let (queue, waiting) = mpsc::channel(QUEUE);
    let used = (options.quorum != Quorum::None).then(|| queue.clone());
    let service =
        tower::service_fn(move |request| respond(request, answer.clone(), used.clone()).never_error());
    tokio::spawn(
        Listener::bind(&url, Some(&tls), &Serving::default()).await?.serve(service, Default::default()),
    );
    let log = || (options.quorum == Quorum::Sync).then(|| tempfile::tempfile_in(&options.dir)).transpose();
    Ok(tokio::spawn(lead(waiting, log()?, log()?)).await??)
}

async fn respond(
    request: Request<Incoming>,
    answer: Bytes,
    queue: Option<mpsc::Sender<oneshot::Sender<()>>>,
) -> Response<Body> {
    // The benchmark's requests are small, so each is one frame.
    let messages = request.into_data_stream().try_filter(|data| std::future::ready(!data.is_empty()));
    let answers = messages.then(move |_| {
        let (answer, queue) = (answer.clone(), queue.clone());
        async move {
            if let Some(queue) = queue {
                let (done, round) = oneshot::channel();
                queue.send(done).await?;
                round.await?;
            }
            anyhow::Ok(Frame::data(answer))
        }
    });
    // Headers that left before the first answer would cost a second write.
    let mut answers = Box::pin(answers.peekable());
    answers.as_mut().peek().await;
    let trailers = HeaderMap::from_iter([(tonic::Status::GRPC_STATUS, HeaderValue::from_static("0"))]);
    Response::new(Body::new(StreamBody::new(answers).with_trailers(async { Some(Ok(trailers)) })))
}

async fn lead(
    mut queue: mpsc::Receiver<oneshot::Sender<()>>,
    own_log: Option<File>,
    other_log: Option<File>,
) -> io::Result<()> {
    let listener = std::net::TcpListener::bind((HOST, 0))?;
    let mut follower = tokio::net::TcpStream::connect(listener.local_addr()?).await?;
    std::thread::spawn(move || follow(listener.accept()?.0, other_log.as_ref()));
    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, QUEUE).await > 0 {
        follower.write_u8(0).await?;
        sync(own_log.as_ref())?;
        follower.read_u8().await?;
        for done in batch.drain(..) {
            // The client may have gone.
            let _ = done.send(());
        }
    }
    Ok(())
}

fn follow(mut leader: std::net::TcpStream, log: Option<&File>) -> io::Result<()> {
    loop {
        leader.read_exact(&mut [0])?;
        sync(log)?;
        leader.write_all(&[0])?;
    }
}

fn sync(log: Option<&File>) -> io::Result<()> {
    log.map_or(Ok(()), |log| log.write_all_at(&RECORD, 0).and_then(|()| log.sync_data()))
}
