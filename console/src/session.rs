//! Admits only the browser that opened the one-time link.
//!
//! Browsers send a host's cookies to all its ports, so also to a pod behind `kubectl port-forward`. The cookie is therefore
//! limited to a random path, below which all pages lie.

use std::cell::Cell;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use http::request::Parts;
use http::{Method, header};

const COOKIE: &str = "balsa-console=";

pub struct Session {
    port: u16,
    root: String,
    token: String,
    is_token_used: Cell<bool>,
    cookie: String,
}

pub enum Admission {
    Known,
    /// The value of `Set-Cookie`.
    New(String),
    Refused(&'static str),
}

impl Session {
    /// Also returns the link.
    pub fn begin(port: u16) -> (Self, String) {
        let secret = || format!("{:032x}", rand::random::<u128>());
        let (root, token) = (format!("/{:.16}/", secret()), secret());
        let link = format!("http://127.0.0.1:{port}{root}login?{token}");
        (Self { port, root, token, is_token_used: Cell::new(false), cookie: secret() }, link)
    }

    pub fn admit(&self, request: &Parts) -> Admission {
        let header = |name: &str| request.headers.get(name).map(|value| value.to_str().unwrap_or_default());
        let host = header("host").unwrap_or_default();
        let (name, port) = host.split_once(':').unwrap_or((host, "80"));
        if !["127.0.0.1", "localhost"].contains(&name) || port != self.port.to_string() {
            return Admission::Refused(
                "The console answers only at 127.0.0.1, on its own port. Forward that same port.",
            );
        }
        let is_own_origin = header("origin")
            .map_or(request.method == Method::GET, |origin| origin == format!("http://{host}"));
        if !is_own_origin {
            return Admission::Refused("The console takes no requests from other pages.");
        }
        let cookies = request.headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut cookies =
            cookies.flat_map(|line| line.split("; ")).filter_map(|pair| pair.strip_prefix(COOKIE));
        match request.uri.path().strip_prefix(&self.root) {
            Some(_) if cookies.any(|cookie| is_same(cookie, &self.cookie)) => Admission::Known,
            Some("login")
                if is_same(request.uri.query().unwrap_or_default(), &self.token)
                    && !self.is_token_used.replace(true) =>
            {
                Admission::New(format!(
                    "{COOKIE}{}; Path={}; HttpOnly; SameSite=Strict",
                    self.cookie, self.root
                ))
            }
            _ => Admission::Refused(
                "This browser is not signed in, and a link works only once. Run `balsa console` again.",
            ),
        }
    }
}

fn is_same(given: &str, secret: &str) -> bool {
    verify_slices_are_equal(given.as_bytes(), secret.as_bytes()).is_ok()
}
