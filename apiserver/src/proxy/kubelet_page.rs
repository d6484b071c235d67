//! Reads a page from a kubelet for the API server's own use.

use bytes::Bytes;
use http::Request;
use http::header::HOST;
use http_body_util::{BodyExt, Empty, Limited};

use super::{target, upstream};
use crate::pipeline::Api;

/// The caller sets the deadline.
pub(crate) async fn read(api: &Api, node: &str, path: &str, max_bytes: usize) -> Result<String, String> {
    let kubelet = target::kubelet(api, node, path.to_owned()).map_err(|error| error.to_string())?;
    let request = Request::get(path).header(HOST, kubelet.authority()).body(Empty::<Bytes>::new());
    let response =
        upstream::open(&api.kubelets, &kubelet, request.map_err(|error| error.to_string())?).await?;
    if !response.status().is_success() {
        return Err(format!("the kubelet responded with {}", response.status()));
    }
    let body = Limited::new(response.into_body(), max_bytes).collect().await;
    Ok(String::from_utf8_lossy(&body.map_err(|error| error.to_string())?.to_bytes()).into_owned())
}
