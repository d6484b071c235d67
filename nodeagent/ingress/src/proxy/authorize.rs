//! Checks a request's address, password and `auth-url` against the access rules of its routes.
//!
//! Password hashes are slow by design, and anyone can ask for one. So only a few are computed at a time, outside the
//! async threads, and a client has one place in the queue however many requests it sends.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{HeaderMap, Response, StatusCode};
use tokio::sync::{Mutex, Semaphore};

use super::auth_request::{self, Answer, Cookies};
use super::body::{Body, not_served, plain};
use super::connection::Connection;
use super::headers::remove_any_spelling;
use super::share::network_of;
use crate::access::{Access, Basic, Checks};
use crate::limits::{HASH_QUEUE_PLACES, HASH_WAIT, HASHES_AT_ONCE, PASSWORD_BYTES};
use crate::users::User;
use crate::variables::Values;

pub struct Authorizer {
    hashing: Arc<Semaphore>,
    /// A keyed hash of its address assigns each client to one of them.
    places: Vec<Mutex<()>>,
    key: RandomState,
}

pub enum Verdict {
    /// With the cookies for its response.
    Passed(Cookies),
    Refused(Response<Body>),
}

impl Authorizer {
    pub fn new() -> Self {
        let places = (0..HASH_QUEUE_PLACES).map(|_| Mutex::new(())).collect();
        Self { hashing: Arc::new(Semaphore::new(HASHES_AT_ONCE)), places, key: RandomState::new() }
    }

    /// If the request passes, `headers` loses its password for the proxy, and gains what the `auth-url` has granted.
    /// Only the `own` rule of the route can grant anything, since the others may belong to another tenant.
    pub async fn check(
        &self,
        rules: &[Arc<Access>],
        own: Option<&Arc<Access>>,
        connection: &Connection,
        values: &Values<'_>,
        headers: &mut HeaderMap,
    ) -> Verdict {
        let mut granted = HeaderMap::new();
        let mut has_basic = false;
        for access in rules {
            let checks = match &**access {
                Access::Checked(checks) => checks,
                Access::NotServed(status) => return Verdict::Refused(not_served(*status)),
            };
            has_basic |= checks.basic.is_some();
            let answer = match checks.needs_login(connection.client) {
                Ok(true) => self.log_in(checks, connection, values, headers).await,
                Ok(false) => Answer::Allowed(HeaderMap::new()),
                Err(status) => Answer::Refused(plain(status)),
            };
            match answer {
                Answer::Allowed(answer) if own.is_some_and(|own| Arc::ptr_eq(own, access)) => {
                    granted = answer
                }
                Answer::Allowed(_) => {}
                Answer::Refused(response) => return Verdict::Refused(response),
            }
        }
        if has_basic {
            headers.remove(AUTHORIZATION);
        }
        for name in
            rules.iter().filter_map(|access| access.auth_url()).flat_map(|auth| &auth.response_headers)
        {
            remove_any_spelling(headers, name);
        }
        let Some(auth) = own.and_then(|own| own.auth_url()) else {
            return Verdict::Passed(Cookies::default());
        };
        for (name, value) in granted.iter().filter(|(name, _)| auth.response_headers.contains(name)) {
            headers.append(name, value.clone());
        }
        Verdict::Passed(Cookies::of(auth, &granted))
    }

    async fn log_in(
        &self,
        checks: &Checks,
        connection: &Connection,
        values: &Values<'_>,
        headers: &HeaderMap,
    ) -> Answer {
        let refusal = match &checks.basic {
            Some(basic) => self.password_refusal(basic, connection.client, headers).await,
            None => None,
        };
        let is_settled = match refusal {
            Some(_) => !checks.satisfy_any,
            None => checks.satisfy_any && checks.basic.is_some(),
        };
        let Some(auth) = checks.auth_url.as_ref().filter(|_| !is_settled) else {
            return refusal.map_or_else(|| Answer::Allowed(HeaderMap::new()), Answer::Refused);
        };
        match (auth_request::ask(auth, connection, values, headers).await, refusal) {
            // Either login would do, so the client is asked for its password unless there is a page to sign in.
            (Answer::Refused(response), Some(refusal)) if !response.status().is_redirection() => {
                Answer::Refused(refusal)
            }
            (answer, _) => answer,
        }
    }

    async fn password_refusal(
        &self,
        basic: &Basic,
        client: IpAddr,
        headers: &HeaderMap,
    ) -> Option<Response<Body>> {
        match self.authenticate(basic, client, headers).await {
            Some(true) => None,
            Some(false) => {
                let mut response = plain(StatusCode::UNAUTHORIZED);
                response.headers_mut().insert(WWW_AUTHENTICATE, basic.challenge.clone());
                Some(response)
            }
            None => Some(plain(StatusCode::TOO_MANY_REQUESTS)),
        }
    }

    /// `None` if the password could not be checked in time.
    async fn authenticate(&self, basic: &Basic, client: IpAddr, headers: &HeaderMap) -> Option<bool> {
        let Some((user, password)) = credentials(basic, headers) else { return Some(false) };
        if user.was_accepted(&password) {
            return Some(true);
        }
        let place = &self.places[self.key.hash_one(network_of(client)) as usize % self.places.len()];
        let verify = async {
            let _place = place.lock().await;
            // A browser sends many requests at once, and the first may have passed by now.
            if user.was_accepted(&password) {
                return Some(true);
            }
            let permit = self.hashing.clone().acquire_owned().await.ok()?;
            // The thread keeps the permit, since it goes on when the client hangs up.
            let hashing = balsa_base::task::spawn_blocking(move || {
                let _permit = permit;
                user.verify(&password)
            });
            hashing.await.ok()
        };
        tokio::time::timeout(HASH_WAIT, verify).await.ok()?
    }
}

/// Source: RFC 7617 §2.
fn credentials(basic: &Basic, headers: &HeaderMap) -> Option<(Arc<User>, Vec<u8>)> {
    let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let decoded =
        BASE64_STANDARD.decode(encoded.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    let colon = decoded.iter().position(|byte| *byte == b':')?;
    let (name, password) = (str::from_utf8(&decoded[..colon]).ok()?, &decoded[colon + 1..]);
    let user = basic.users.get(name).filter(|_| password.len() <= PASSWORD_BYTES)?;
    Some((user.clone(), password.to_vec()))
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;
    use k8s_openapi::ByteString;
    use k8s_openapi::api::core::v1::Secret;

    use super::*;
    use crate::users::UserSecret;

    #[tokio::test(start_paused = true)]
    async fn known_passwords_pass_while_hashing_is_busy() {
        let data = [("ann".to_owned(), ByteString("{SHA}EfatjsUqKYSrqv18O1FlA3hcIHI=".into()))];
        let users = UserSecret::of(Secret { data: Some(data.into()), ..Secret::default() }).map.unwrap();
        let (authorizer, basic) = (Authorizer::new(), Basic { users, challenge: HeaderValue::from(0) });
        let ask = async |login: &str| {
            let value = format!("Basic {}", BASE64_STANDARD.encode(login)).parse().unwrap();
            let headers = HeaderMap::from_iter([(AUTHORIZATION, value)]);
            authorizer.authenticate(&basic, [10, 0, 0, 1].into(), &headers).await
        };
        assert_eq!(ask("ann:x").await, Some(true));
        let _all = authorizer.hashing.acquire_many(HASHES_AT_ONCE as u32).await.unwrap();
        assert_eq!(ask("ann:x").await, Some(true));
        assert_eq!(ask("ann:y").await, None);
        assert_eq!(ask(&format!("ann:{}", "y".repeat(PASSWORD_BYTES + 1))).await, Some(false));
    }
}
