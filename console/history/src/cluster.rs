//! Connects as kubectl would, and sends requests.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use balsa_machinery::history::{Change, ChangeList, GROUP, Subject};
use futures::AsyncBufRead;
use http::Method;
use jiff::Timestamp;
use kube_client::config::{KubeConfigOptions, Kubeconfig};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::moment::{Moment, span};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');
const PAGE_ITEMS: usize = 500;
/// It is longer than the API server's own deadline, whose message says more.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(70);

#[derive(Clone, Default, clap::Args)]
pub struct ClusterFlags {
    /// Namespace. Default: that of the context
    #[arg(long, short, global = true)]
    pub(crate) namespace: Option<String>,
    /// Kubeconfig file. Default: $KUBECONFIG, or ~/.kube/config
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig. Default: the current one
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// User to impersonate
    #[arg(long = "as", global = true, value_name = "USER")]
    pub(crate) impersonate: Option<String>,
}

#[derive(Clone)]
pub struct Cluster {
    client: kube_client::Client,
    pub namespace: String,
    /// Objects are read as they were at this moment.
    pub at: Option<Moment>,
    /// It has only the chosen context, with the flags applied.
    pub kubeconfig: Kubeconfig,
}

/// An error response of the server.
#[derive(Debug)]
struct Refusal {
    code: u16,
    message: String,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Refusal {}

pub type Query = Vec<(&'static str, String)>;

impl ClusterFlags {
    /// The value of `--namespace`.
    pub fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// Removes the value of `--as`, for a command that gives it another meaning.
    pub fn take_user(&mut self) -> Option<String> {
        self.impersonate.take()
    }

    pub async fn connect(&self) -> Result<Cluster> {
        let kubeconfig = self.read().context("read the kubeconfig (set KUBECONFIG, or give --kubeconfig)")?;
        let mut config =
            kube_client::Config::from_custom_kubeconfig(kubeconfig.clone(), &KubeConfigOptions::default())
                .await?;
        // Its retries would hide an unavailable API, such as that of metrics, for minutes.
        config.default_retry = false;
        Ok(Cluster {
            namespace: config.default_namespace.clone(),
            at: None,
            client: config.try_into()?,
            kubeconfig,
        })
    }

    fn read(&self) -> Result<Kubeconfig> {
        let read = self.kubeconfig.as_ref().map_or_else(Kubeconfig::read, Kubeconfig::read_from);
        let mut file = read.map_err(|error| anyhow!("{error}"))?;
        let name =
            self.context.clone().or(file.current_context.take()).context("it has no current context")?;
        file.contexts.retain(|context| context.name == name);
        let context = file.contexts.first_mut().and_then(|named| named.context.as_mut());
        let context = context.with_context(|| format!("it has no context {name:?}"))?;
        context.namespace = self.namespace.clone().or(context.namespace.take());
        file.clusters.retain(|cluster| cluster.name == context.cluster);
        file.auth_infos.retain(|user| Some(&user.name) == context.user.as_ref());
        for user in file.auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut()) {
            user.impersonate = self.impersonate.clone().or(user.impersonate.take());
        }
        file.current_context = Some(name);
        Ok(file)
    }
}

impl Cluster {
    /// The same connection, for another namespace and moment.
    pub fn view(&self, namespace: &str, at: Option<Moment>) -> Self {
        Self { namespace: namespace.to_owned(), at, ..self.clone() }
    }

    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T> {
        let accept = match path {
            "/api" | "/apis" => "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
            _ => "application/json",
        };
        let media = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let request =
            self.request(path).method(method).header("content-type", media).header("accept", accept);
        self.json(request.body(body.map(|body| body.to_string().into_bytes()).unwrap_or_default())?).await
    }

    /// Reads a list with the columns that kubectl shows, and with only the metadata of each object.
    pub async fn table(&self, path: &str) -> Result<Value> {
        self.json(
            self.request(path)
                .header("accept", "application/json;as=Table;g=meta.k8s.io;v=v1")
                .body(Vec::new())?,
        )
        .await
    }

    pub(crate) async fn stream(&self, path: &str) -> Result<impl AsyncBufRead + use<>> {
        let response = tokio::time::timeout(
            RESPONSE_TIMEOUT,
            self.client.request_stream(self.request(path).body(Vec::new())?),
        );
        response.await.context("wait for the node")?.map_err(|error| failure(error, path))
    }

    fn request(&self, path: &str) -> http::request::Builder {
        let prefix =
            self.at.filter(|_| !is_history(path)).map(|moment| format!("/at/{moment}")).unwrap_or_default();
        http::Request::builder()
            .uri(prefix + path)
            .header("user-agent", concat!("balsa/", env!("CARGO_PKG_VERSION")))
    }

    async fn json<T: DeserializeOwned>(&self, request: http::Request<Vec<u8>>) -> Result<T> {
        let path = request.uri().path().to_owned();
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, self.client.request_text(request));
        let text =
            response.await.context("wait for the API server")?.map_err(|error| failure(error, &path))?;
        // From bytes, as everywhere else: `from_str` would compile each decoder again.
        serde_json::from_slice(text.as_bytes()).context("read the server's response")
    }

    /// The time of a revision is that of the namespace's last change up to it.
    pub async fn time_of(&self, moment: Option<Moment>) -> Result<Option<Timestamp>> {
        match moment {
            None => Ok(None),
            Some(Moment::Time(time)) => Ok(Some(time)),
            Some(Moment::Revision(_)) => {
                let list = self.changes(&self.namespace, &span(None, moment), 1, |_| true).await?;
                Ok(list.items.first().and_then(|change| change.time).or(list.reaches_back_to))
            }
        }
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        self.send(Method::GET, path, None).await
    }

    /// Follows pages until it has `limit` changes that pass `keep`. The token of the result is not empty if there may be more.
    pub async fn changes(
        &self,
        namespace: &str,
        query: &Query,
        limit: usize,
        keep: impl Fn(&Change) -> bool,
    ) -> Result<ChangeList> {
        self.changes_within(usize::MAX, namespace, query, limit, keep).await
    }

    /// Gives up after so many pages.
    pub async fn changes_within(
        &self,
        pages: usize,
        namespace: &str,
        query: &Query,
        limit: usize,
        keep: impl Fn(&Change) -> bool,
    ) -> Result<ChangeList> {
        let (mut all, mut page_items) = (ChangeList::default(), limit.clamp(16, PAGE_ITEMS));
        for _ in 0..pages {
            let paging = [("limit", page_items.to_string()), ("continue", all.continue_token)];
            let page: ChangeList =
                self.get(&changes_path(namespace, &[&query[..], &paging].concat())).await?;
            (all.continue_token, all.reaches_back_to) = (page.continue_token, page.reaches_back_to);
            all.items.extend(page.items.into_iter().filter(&keep));
            if let Some(next) = all.items.get(limit) {
                all.continue_token = format!("{}.{}", next.revision, u32::MAX);
                all.items.truncate(limit);
            }
            if all.continue_token.is_empty() || all.items.len() == limit {
                break;
            }
            page_items = PAGE_ITEMS.min(page_items * 4);
        }
        Ok(all)
    }

    pub async fn history(
        &self,
        object: &Subject,
        mut query: Query,
        limit: usize,
        keep: impl Fn(&Change) -> bool,
    ) -> Result<ChangeList> {
        query.extend(naming(object));
        let is_namespace = qualified(object) == "namespaces";
        self.changes(if is_namespace { &object.name } else { &object.namespace }, &query, limit, keep).await
    }
}

fn is_history(path: &str) -> bool {
    path.starts_with(&format!("/apis/{GROUP}/"))
}

fn failure(error: kube_client::Error, path: &str) -> anyhow::Error {
    match error {
        kube_client::Error::Api(status) if status.code == 404 && is_history(path) => Refusal {
            code: 404,
            message: "this API server has no history: it needs Balsa 0.2 or later".to_owned(),
        }
        .into(),
        kube_client::Error::Api(status) => Refusal { code: status.code, message: status.message }.into(),
        error => anyhow::Error::from(error).context("reach the API server"),
    }
}

/// The status code, if the error is a response of the server.
pub fn code_of(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref::<Refusal>().map(|refusal| refusal.code)
}

pub fn is_unreachable(error: &anyhow::Error) -> bool {
    error.is::<kube_client::Error>() || error.is::<tokio::time::error::Elapsed>()
}

/// Turns a response with one of the codes into `None`.
pub fn unless<T>(codes: &[u16], result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if code_of(&error).is_some_and(|code| codes.contains(&code)) => Ok(None),
        result => result.map(Some),
    }
}

/// `pods` or `deployments.apps`.
pub fn qualified(object: &Subject) -> String {
    format!("{}.{}", object.resource, object.group).trim_end_matches('.').to_owned()
}

pub fn naming(object: &Subject) -> Query {
    vec![("resource", qualified(object)), ("name", object.name.clone())]
}

/// Lets the server leave out updates of the status.
pub fn without_status() -> (&'static str, String) {
    ("exceptSubresource", "status".to_owned())
}

pub fn changes_path(namespace: &str, query: &Query) -> String {
    with_query(&path(&format!("{GROUP}/v1"), namespace, "changes", ""), query)
}

pub fn with_query(path: &str, query: &Query) -> String {
    format!("{path}?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish())
}

pub fn policy_path() -> String {
    path(&format!("{GROUP}/v1"), "", "policies", "default")
}

/// The namespace and the name may be empty.
pub fn path(api_version: &str, namespace: &str, resource: &str, name: &str) -> String {
    let root = if api_version.contains('/') { "apis" } else { "api" };
    let scope = if namespace.is_empty() { "" } else { "namespaces" };
    let segments = [root].into_iter().chain(api_version.split('/')).chain([scope, namespace, resource, name]);
    segments
        .filter(|part| !part.is_empty())
        .map(|part| format!("/{}", utf8_percent_encode(part, RESERVED)))
        .collect()
}
