//! Prints the changes of one resource of the core group, through the gRPC watch API (docs/reference/watch-api.md).

use std::fs;
use std::time::Duration;

use anyhow::{Result, bail};
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_request::Request;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{Projection, Target, WatchCreate, WatchEvent, WatchRequest};
use futures::{StreamExt, stream};
use serde_json::Value;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};

const RECONNECT_AFTER: Duration = Duration::from_secs(1);

#[tokio::main]
async fn main() -> Result<()> {
    let [_, server, ca_file, token_file, resource] = &std::env::args().collect::<Vec<_>>()[..] else {
        bail!("usage: watch SERVER CA-FILE TOKEN-FILE RESOURCE");
    };
    let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(fs::read(ca_file)?));
    let channel = Endpoint::from_shared(server.clone())?.tls_config(tls)?.connect().await?;
    let target = Target { version: "v1".into(), resource: resource.clone(), ..Target::default() };
    let mut watch = WatchCreate {
        target: Some(target),
        projection: Projection::Metadata.into(),
        ..WatchCreate::default()
    };
    loop {
        // The token may have been renewed.
        match follow(channel.clone(), fs::read_to_string(token_file)?.trim(), &mut watch).await {
            Err(error) if error.is::<tonic::Status>() => eprintln!("the stream broke: {error}"),
            ended => ended?,
        }
        tokio::time::sleep(RECONNECT_AFTER).await;
    }
}

/// Reads one stream, and leaves in `watch` where the next one continues.
async fn follow(channel: Channel, token: &str, watch: &mut WatchCreate) -> Result<()> {
    let create = WatchRequest { request: Some(Request::Create(watch.clone())) };
    // The server ends the stream when the client stops sending.
    let mut request = tonic::Request::new(stream::iter([create]).chain(stream::pending()));
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse()?);
    let mut responses = ResourcesClient::new(channel).watch(request).await?.into_inner();
    while let Some(message) = responses.message().await? {
        match message.response {
            Some(Response::Events(batch)) => {
                batch.events.iter().try_for_each(print)?;
                // The initial objects are not in the order of their versions.
                if let Some(last) = batch.events.last().filter(|_| watch.resource_version != 0) {
                    watch.resource_version = last.resource_version;
                }
            }
            Some(Response::Synced(mark)) => {
                println!("synced");
                watch.resource_version = mark.resource_version;
            }
            Some(Response::Compacted(_)) => {
                println!("changes were missed, so all objects follow again");
                watch.resource_version = 0;
                break;
            }
            Some(Response::Ended(end)) => bail!("{}", String::from_utf8_lossy(&end.status)),
            Some(Response::Progress(_)) | None => {}
        }
    }
    Ok(())
}

fn print(event: &WatchEvent) -> Result<()> {
    let object: Value = serde_json::from_slice(&event.json)?;
    let names: Vec<_> =
        ["namespace", "name"].iter().filter_map(|field| object["metadata"][field].as_str()).collect();
    println!("{} {}", event.r#type().as_str_name(), names.join("/"));
    Ok(())
}
