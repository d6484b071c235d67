//! kubectl's WebSocket protocols, with a client that cannot fall back to SPDY. The pod is `web` of `streams.yaml`.

use anyhow::{Context, Result, ensure};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use kube::api::{Api, AttachParams};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::kubectl::RUNNING;

pub async fn work(client: Client) -> Result<()> {
    tokio::time::timeout(RUNNING, exec(client.clone())).await.context("exec over v5")??;
    tokio::time::timeout(RUNNING, port_forward(client)).await.context("the port-forward tunnel")?
}

/// Only `v5.channel.k8s.io` can close stdin and still receive the output and the exit code.
async fn exec(client: Client) -> Result<()> {
    let (pods, streams) = (Api::<Pod>::namespaced(client, "default"), AttachParams::default().stdin(true));
    let mut process = pods.exec("web", ["sh", "-c", "wc -c; echo err >&2; exit 3"], &streams).await?;
    let mut stdin = process.stdin().context("stdin")?;
    stdin.write_all(&[b'x'; 100_000]).await?;
    stdin.shutdown().await?;
    let mut output = [0; 11];
    process.stdout().context("stdout")?.read_exact(&mut output[..7]).await?;
    process.stderr().context("stderr")?.read_exact(&mut output[7..]).await?;
    ensure!(output == *b"100000\nerr\n", "the command printed {output:?}");
    let status = serde_json::json!(process.take_status().context("the status")?.await);
    ensure!(status["details"]["causes"][0]["message"] == "3", "the status is {status}");
    Ok(())
}

/// The runtime returns a SPDY ping.
async fn port_forward(client: Client) -> Result<()> {
    const PING: [u8; 12] = [0x80, 3, 0, 6, 0, 0, 0, 4, 0, 0, 0, 1];
    const BINARY: u8 = 0x82;
    const MASKED: u8 = 0x80;
    let request = hyper::Request::get("/api/v1/namespaces/default/pods/web/portforward")
        .header("connection", "Upgrade")
        .header("upgrade", "websocket")
        .header("sec-websocket-version", "13")
        .header("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==")
        .header("sec-websocket-protocol", "SPDY/3.1+portforward.k8s.io");
    let response = client.send(request.body(Vec::new().into())?).await?;
    ensure!(response.status() == 101, "the upgrade got {}", response.status());
    let mut socket = TokioIo::new(hyper::upgrade::on(response).await?);
    socket.write_all(&[&[BINARY, MASKED | PING.len() as u8, 0, 0, 0, 0][..], &PING].concat()).await?;
    let mut reply = Vec::new();
    while reply.len() < PING.len() {
        let [kind, length] = socket.read_u16().await?.to_be_bytes();
        ensure!(kind == BINARY, "a message has the type {kind:#x}");
        (&mut socket).take(length.into()).read_to_end(&mut reply).await?;
    }
    ensure!(reply == PING, "the reply is {reply:?}");
    Ok(())
}
