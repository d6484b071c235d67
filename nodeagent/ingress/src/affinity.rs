//! Keeps a client on one endpoint by means of a cookie.
//!
//! The choice follows from the cookie and the endpoints alone, so all machines agree and none stores sessions.

use std::net::SocketAddr;

use http::header::COOKIE;
use http::{HeaderMap, HeaderValue};
use jiff::fmt::rfc2822::DateTimePrinter;
use jiff::{SignedDuration, Timestamp};
use sha2::{Digest, Sha256};

use crate::limits::{AFFINITY_COOKIES, COOKIE_TEXT_BYTES};

#[derive(Clone)]
pub struct Affinity {
    pub name: String,
    pub mode: Mode,
    /// `None` for the path of the route.
    pub path: Option<String>,
    pub expires: Option<SignedDuration>,
    /// Also for requests without TLS.
    pub is_secure: bool,
    /// Further attributes, each after `; `.
    pub attributes: String,
}

#[derive(Clone)]
pub enum Mode {
    /// The cookie is random, and the endpoint is the one whose hash with it is highest. So a new endpoint takes an equal
    /// share of the sessions, and no others move.
    Balanced,
    /// The cookie is a hash of the endpoint. The salt hides its address from clients.
    Persistent { salt: String },
}

pub struct Session {
    /// The index of the endpoint to try first.
    pub endpoint: Option<usize>,
    cookie: Cookie,
}

enum Cookie {
    Kept,
    New(String),
    OfAnsweringEndpoint { salt: String },
}

impl Affinity {
    pub fn session(&self, request: &HeaderMap, ready: &[SocketAddr]) -> Session {
        let given = self.cookies(request);
        match &self.mode {
            Mode::Balanced => {
                let random = format!("{:032x}", rand::random::<u128>());
                let key = given.first().copied().unwrap_or(random.as_bytes());
                let endpoint = (0..ready.len()).max_by_key(|index| hash(key, ready[*index]));
                Session {
                    endpoint,
                    cookie: if given.is_empty() { Cookie::New(random) } else { Cookie::Kept },
                }
            }
            Mode::Persistent { salt } => {
                let endpoint =
                    ready.iter().position(|it| given.contains(&hash(salt.as_bytes(), *it).as_bytes()));
                let cookie = match endpoint {
                    Some(_) => Cookie::Kept,
                    None => Cookie::OfAnsweringEndpoint { salt: salt.clone() },
                };
                Session { endpoint, cookie }
            }
        }
    }

    /// The value of `Set-Cookie`, if the session is new.
    pub fn set_cookie(&self, session: Session, answered: SocketAddr, is_tls: bool) -> Option<HeaderValue> {
        let value = match session.cookie {
            Cookie::Kept => return None,
            Cookie::New(key) => key,
            Cookie::OfAnsweringEndpoint { salt } => hash(salt.as_bytes(), answered),
        };
        let path = self.path.as_deref().unwrap_or("/");
        let mut cookie = format!("{}={value}; Path={path}{}; HttpOnly", self.name, self.attributes);
        if let Some(lifetime) = self.expires {
            let end = Timestamp::now().checked_add(lifetime).ok()?;
            cookie +=
                &format!("; Expires={}", DateTimePrinter::new().timestamp_to_rfc9110_string(&end).ok()?);
        }
        if is_tls || self.is_secure {
            cookie += "; Secure";
        }
        cookie.try_into().ok()
    }

    /// A browser sends one for each path that covers the request, the longest path first.
    fn cookies<'a>(&self, request: &'a HeaderMap) -> Vec<&'a [u8]> {
        let pairs =
            request.get_all(COOKIE).into_iter().flat_map(|it| it.as_bytes().split(|byte| *byte == b';'));
        let values =
            pairs.filter_map(|pair| pair.trim_ascii().strip_prefix(self.name.as_bytes())?.strip_prefix(b"="));
        values.filter(|value| (1..=COOKIE_TEXT_BYTES).contains(&value.len())).take(AFFINITY_COOKIES).collect()
    }
}

fn hash(key: &[u8], endpoint: SocketAddr) -> String {
    format!("{:.32x}", Sha256::new_with_prefix(endpoint.to_string()).chain_update(key).finalize())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn affinity(mode: Mode) -> Affinity {
        Affinity {
            name: "s".to_owned(),
            mode,
            path: None,
            expires: None,
            is_secure: false,
            attributes: String::new(),
        }
    }

    fn pods(count: u8) -> Vec<SocketAddr> {
        (0..count).map(|index| ([10, 1, 0, index], 80).into()).collect()
    }

    fn with_cookie(pair: &str) -> HeaderMap {
        HeaderMap::from_iter([(COOKIE, format!("ss=1; é=2; {pair}").parse().unwrap())])
    }

    #[test]
    fn a_new_pod_takes_its_share_of_balanced_sessions_and_no_others_move() {
        let affinity = affinity(Mode::Balanced);
        let mut moved = 0;
        for key in 0..400 {
            let request = with_cookie(&format!("s={key}"));
            let [before, after] =
                [3, 4].map(|count| affinity.session(&request, &pods(count)).endpoint.unwrap());
            assert!(after == before || after == 3, "{key}");
            moved += usize::from(after == 3);
        }
        assert!((70..130).contains(&moved), "{moved}");
    }

    #[test]
    fn a_persistent_session_lasts_as_long_as_its_pod() {
        let affinity = affinity(Mode::Persistent { salt: "uid".to_owned() });
        let new = affinity.session(&HeaderMap::new(), &pods(3));
        let cookie = affinity.set_cookie(new, pods(3)[2], true).unwrap();
        let (pair, attributes) = cookie.to_str().unwrap().split_once("; ").unwrap();
        assert_eq!(attributes, "Path=/; HttpOnly; Secure");
        let request = with_cookie(&format!("s=of-another-path; {pair}"));
        for (count, expected) in [(3, Some(2)), (200, Some(2)), (2, None)] {
            let session = affinity.session(&request, &pods(count));
            assert_eq!(session.endpoint, expected);
            assert_eq!(affinity.set_cookie(session, pods(1)[0], false).is_some(), expected.is_none());
        }
    }
}
