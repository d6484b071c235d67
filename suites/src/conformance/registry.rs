//! A read-only image registry in the lab, for specs that pull with `Always`.
//!
//! It serves a folder in which each file lies under the path that the OCI distribution API gives it. Blobs of all
//! repositories share `blobs/`.

use std::convert::Infallible;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_lab::Gateway;
use balsa_lab::cluster::kube_cluster::KubeCluster;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use serde_json::{Value, json};

use super::images::{REGISTRY, digest};
use super::root;

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// Adds a file as a blob, and returns its descriptor.
pub fn add_blob(folder: &Path, file: &Path, media_type: &str) -> Result<Value> {
    let (digest, blobs) = (format!("sha256:{}", digest(file)?), folder.join("blobs"));
    std::fs::create_dir_all(&blobs).context("make a folder for blobs")?;
    let size = std::fs::copy(file, blobs.join(&digest)).context("copy a blob")?;
    Ok(json!({ "mediaType": media_type, "digest": digest, "size": size }))
}

pub fn add_image(folder: &Path, name: &str, config: &Path, layers: &[&Value]) -> Result<()> {
    let config = add_blob(folder, config, "application/vnd.oci.image.config.v1+json")?;
    let manifest = json!({ "schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": layers });
    let file = folder.join(name.trim_start_matches(REGISTRY).replace(':', "/manifests/"));
    root::write(&file, manifest.to_string().as_bytes(), 0o644)?;
    add_blob(folder, &file, MANIFEST).map(drop)
}

/// Serves on the clients' host until the result is dropped, and makes the nodes pull the suite's images from there.
pub fn serve(folder: PathBuf, cluster: &KubeCluster) -> Result<Gateway> {
    let host = cluster.clients_host().context("the lab's clients have a host")?;
    let listener = host.run_inside(|| TcpListener::bind(SocketAddr::from((host.address(), 0))))??;
    listener.set_nonblocking(true)?;
    let mirror = format!("server = \"http://{}\"\n[host]\n", listener.local_addr()?);
    for runtime in cluster.runtime_folders() {
        root::write(&runtime.join("certs.d").join(REGISTRY).join("hosts.toml"), mirror.as_bytes(), 0o644)?;
    }
    let gateway = Gateway::on(host)?;
    let listener = gateway.run(async { tokio::net::TcpListener::from_std(listener) })?;
    gateway.handle().spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let folder = folder.clone();
            let service =
                tower::service_fn(move |request: Request<_>| answer(file_of(&folder, request.uri().path())));
            tokio::spawn(async {
                let server = Builder::new(TokioExecutor::new());
                server.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service)).await
            });
        }
    });
    Ok(gateway)
}

fn file_of(folder: &Path, path: &str) -> Option<PathBuf> {
    let path =
        path.strip_prefix("/v2/").filter(|path| path.split('/').all(|part| !matches!(part, "" | "..")))?;
    let last = path.rsplit('/').next()?;
    Some(if last.starts_with("sha256:") { folder.join("blobs").join(last) } else { folder.join(path) })
}

/// Clients look at the content type of manifests alone.
async fn answer(file: Option<PathBuf>) -> Result<Response<Full<Bytes>>, Infallible> {
    let content = tokio::fs::read(file.unwrap_or_default()).await;
    let status = if content.is_ok() { StatusCode::OK } else { StatusCode::NOT_FOUND };
    let response = Response::builder().status(status).header(CONTENT_TYPE, MANIFEST);
    Ok(response.body(content.unwrap_or_default().into()).expect("the header is valid"))
}
