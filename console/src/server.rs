//! Accepts connections, admits requests and routes them. It all runs in one task, since it serves one person.

use std::convert::Infallible;
use std::pin::Pin;
use std::rc::Rc;

use anyhow::{Result, anyhow};
use balsa_base::listener::retry_accept;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use maud::{Markup, html};
use tokio::net::TcpListener;

use crate::address::Address;
use crate::limits::{CONNECTIONS, FORM_BYTES, HEADER_TIMEOUT};
use crate::session::{Admission, Session};
use crate::view::{Source, View};
use crate::{actions, frame, live, pages, widgets};

const HTML: &str = "text/html; charset=utf-8";
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

type Body = Pin<Box<dyn hyper::body::Body<Data = Bytes, Error = Infallible>>>;

pub struct Server {
    pub session: Session,
    pub source: Source,
    /// The one-time link leads here.
    pub start: Address,
}

impl Server {
    pub async fn run(self, listener: TcpListener) {
        let server = Rc::new(self);
        let connections = stream::repeat(()).then(|()| retry_accept(|| listener.accept()));
        let serve = async |(socket, _)| {
            let service = service_fn(|request| Box::pin(server.clone().answer(request)));
            let mut http = http1::Builder::new();
            // A browser closes connections whenever it likes.
            http.timer(TokioTimer::new())
                .header_read_timeout(HEADER_TIMEOUT)
                .serve_connection(TokioIo::new(socket), service)
                .await
                .ok();
        };
        connections.for_each_concurrent(CONNECTIONS, serve).await;
    }

    async fn answer(self: Rc<Self>, request: Request<Incoming>) -> http::Result<Response<Body>> {
        let (head, body) = request.into_parts();
        match self.session.admit(&head) {
            Admission::Known => {}
            Admission::Refused(why) => {
                return response("text/plain").status(StatusCode::FORBIDDEN).body(full(why));
            }
            Admission::New(cookie) => {
                // After a redirect, the browser would hold the strict cookie back if the link was on another site.
                let onward = html! { meta http-equiv="refresh" content={ "0; url=" (self.start) }; };
                return response(HTML).header("set-cookie", cookie).body(full(onward.into_string()));
            }
        }
        let address = Address::parse(&head.uri.to_string());
        match (head.method, address.page.as_str()) {
            (Method::GET, "console.css") => {
                response("text/css").body(full(include_str!("../assets/console.css")))
            }
            (Method::GET, "console.js") => {
                response("text/javascript").body(full(include_str!("../assets/console.js")))
            }
            (Method::GET, "icon.svg") => {
                response("image/svg+xml").body(full(include_str!("../assets/icon.svg")))
            }
            (Method::GET, "login") => redirect(&self.start),
            (Method::GET, "go") => redirect(&pages::destination(&self.source.view(&address).await)),
            (Method::GET, _)
                if head.headers.get("accept").is_some_and(|accept| accept == "text/event-stream") =>
            {
                let events = live::events(self.source.view(&address).await)
                    .map(|event| Ok(Frame::data(Bytes::from(event))));
                response("text/event-stream").body(Box::pin(StreamBody::new(events)) as Body)
            }
            (Method::GET, page) => {
                let view = self.source.view(&address).await;
                document(
                    &view,
                    if page == "action" { actions::propose(&view).await } else { pages::render(&view).await },
                )
                .await
            }
            (Method::POST, "action") => {
                let view = self.source.view(&address).await;
                match async { actions::perform(&view, &read_form(body).await?).await }.await {
                    Ok(next) => redirect(&next),
                    Err(error) => document(&view, Err(error)).await,
                }
            }
            _ => response("text/plain")
                .status(StatusCode::METHOD_NOT_ALLOWED)
                .body(full("Pages take only GET.")),
        }
    }
}

async fn read_form(body: Incoming) -> Result<Address> {
    let bytes =
        Limited::new(body, FORM_BYTES).collect().await.map_err(|error| anyhow!("read the form: {error}"))?;
    Ok(Address::parse(&format!("?{}", String::from_utf8_lossy(&bytes.to_bytes()))))
}

async fn document(view: &View, content: Result<Markup>) -> http::Result<Response<Body>> {
    let status = content.as_ref().map_or_else(widgets::status_of, |_| 200);
    response(HTML)
        .status(status)
        .body(full(frame::around(view, widgets::or_failure(content)).await.into_string()))
}

fn redirect(address: &Address) -> http::Result<Response<Body>> {
    response(HTML).status(StatusCode::SEE_OTHER).header("location", address.to_string()).body(full(""))
}

fn response(media: &str) -> http::response::Builder {
    Response::builder()
        .header("content-type", media)
        .header("content-security-policy", POLICY)
        .header("x-content-type-options", "nosniff")
        .header("cross-origin-resource-policy", "same-origin")
        .header("referrer-policy", "same-origin")
        .header("cache-control", "no-store")
}

fn full(content: impl Into<Bytes>) -> Body {
    Box::pin(Full::new(content.into()))
}
