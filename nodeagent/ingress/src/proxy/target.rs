//! The host and path that a request asks for, and the URLs that rewrites and redirects make of them.

use http::header::HOST;
use http::request::Parts;
use http::uri::Authority;
use http::{Method, StatusCode, Version};

use super::connection::Connection;
use crate::gateway_api::{PathModifier, Redirect};
use crate::limits::HOST_BYTES;
use crate::path;
use crate::pattern::Template;
use crate::table::Route;
use crate::variables::Values;

pub struct Target {
    /// As the client wrote it.
    pub authority: Authority,
    /// In lower case, without the port and a final dot.
    pub host: String,
    /// As the client wrote it.
    pub path: String,
    pub canonical_path: String,
    query: Option<String>,
    /// The path and query, as the client wrote them.
    request_uri: String,
}

impl Target {
    /// `None` for a request that is malformed or ambiguous. `sent` is its path and query. Source: RFC 9112 §3.2.
    pub fn of(request: &Parts, sent: &str, connection: &Connection) -> Option<Self> {
        let mut hosts = request.headers.get_all(HOST).iter();
        let authority: Authority = match (request.uri.authority(), hosts.next(), hosts.next()) {
            (Some(authority), _, None) => authority.clone(),
            (None, Some(host), None) => host.as_bytes().try_into().ok()?,
            (None, None, _) if request.version == Version::HTTP_10 => {
                connection.local.to_string().parse().ok()?
            }
            _ => return None,
        };
        let host = authority.host().trim_end_matches('.').to_ascii_lowercase();
        let is_plain =
            authority.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
        let has_valid_port = authority.port().is_some() || authority.as_str() == authority.host();
        if !is_plain || !has_valid_port || !(1..=HOST_BYTES).contains(&host.len()) {
            return None;
        }
        let (path, query) = sent.split_once('?').map_or((sent, None), |(path, query)| (path, Some(query)));
        let path = if path.is_empty() { request.uri.path() } else { path };
        let (canonical_path, query) = (path::canonical(path)?, query.map(str::to_owned));
        let request_uri = if sent.starts_with('/') { sent.to_owned() } else { format!("/{sent}") };
        Some(Self { authority, host, path: path.to_owned(), canonical_path, query, request_uri })
    }

    /// The path and query for the backend. `None` if a rewrite made a dot segment, as `/app(.*)` does with `/app..`.
    pub fn forwarded(&self, route: &Route) -> Option<String> {
        match &route.rule.rewrite_target {
            Some(template) => Some(self.fill(route, template))
                .filter(|filled| filled.split('?').next().and_then(path::canonical).is_some()),
            None => Some(self.path_and_query(route, &route.rule.rewrite.path)),
        }
    }

    pub fn values(&self, method: &Method, connection: &Connection) -> Values<'_> {
        Values {
            scheme: connection.scheme(),
            host: &self.host,
            http_host: self.authority.as_str(),
            request_uri: &self.request_uri,
            method: method.clone(),
        }
    }

    /// The location, if the route's `rewrite-target` is a URL.
    pub fn rewritten_url(&self, route: &Route) -> Option<String> {
        route
            .rule
            .rewrite_target
            .as_ref()
            .filter(|template| template.is_url())
            .map(|url| self.fill(route, url))
    }

    fn fill(&self, route: &Route, template: &Template) -> String {
        template.fill(route.when.pattern.as_ref(), &self.canonical_path, self.query.as_deref())
    }

    fn path_and_query(&self, route: &Route, modifier: &PathModifier) -> String {
        let path = match (&modifier.replace_full_path, &modifier.replace_prefix_match) {
            (Some(full), _) => full.clone(),
            (None, Some(prefix)) => {
                [prefix.trim_end_matches('/'), path::rest_after(&route.when.path, &self.path)].concat()
            }
            (None, None) => self.path.clone(),
        };
        let query = self.query.as_ref().map(|query| format!("?{query}")).unwrap_or_default();
        [if path.is_empty() { "/" } else { &path }, &query].concat()
    }

    /// The status and location, if the route redirects this request.
    pub fn redirect(&self, route: &Route, connection: &Connection) -> Option<(u16, String)> {
        let to_https =
            route.rule.https_port.filter(|_| connection.server_name.is_none()).map(|port| Redirect {
                scheme: Some("https".to_owned()),
                port: Some(port),
                status_code: Some(StatusCode::PERMANENT_REDIRECT.as_u16()),
                ..Redirect::default()
            });
        let redirect = route.rule.redirect.as_ref().or(to_https.as_ref())?;
        let scheme = redirect.scheme.as_deref().unwrap_or(connection.scheme());
        let port =
            match (scheme, redirect.port.or(redirect.scheme.is_none().then_some(connection.public_port))) {
                ("http", Some(80)) | ("https", Some(443)) | (_, None) => String::new(),
                (_, Some(port)) => format!(":{port}"),
            };
        let host = redirect.hostname.as_ref().unwrap_or(&self.host);
        let location = format!("{scheme}://{host}{port}{}", self.path_and_query(route, &redirect.path));
        Some((redirect.status_code.unwrap_or(StatusCode::FOUND.as_u16()), location))
    }
}
