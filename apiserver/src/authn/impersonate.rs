//! Impersonation (`kubectl --as`): the caller acts as another user.
//!
//! The verb `impersonate` on the user, and on each group, uid and extra value, allows any request as that user. Constrained
//! impersonation needs two rights instead: `impersonate:<mode>` on the same parts, and `impersonate-on:<mode>:<verb>` on the
//! request. The modes are tried in the order of [`Mode`], and the first refusal is the answer if none allows it. No decision is
//! cached, so a revoked right is gone at once.
//! Source: KEP-5284 and k8s.io/apiserver `endpoints/filters/impersonation` (behaviour and texts).

mod check;
mod mode;
mod wanted;

#[cfg(test)]
mod impersonate_test;

use std::time::Instant;

use balsa_schema::error::ApiError;
use http::HeaderMap;

use self::check::Check;
use self::mode::Mode;
use crate::authz::Authorizer;
use crate::metrics::ImpersonationMetrics;
use crate::request::{RequestInfo, User};

pub fn is_impersonation(headers: &HeaderMap) -> bool {
    wanted::is_named(headers)
}

/// The user to go on with, by the verb `impersonate` alone: `caller` itself if the headers name no other.
pub async fn impersonate(
    authorizer: &Authorizer,
    caller: User,
    headers: &HeaderMap,
) -> Result<User, ApiError> {
    let Some(wanted) = wanted::from_headers(headers)? else { return Ok(caller) };
    Check { authorizer, metrics: None, mode: Mode::Legacy, caller: &caller }.identity(&wanted).await?;
    Ok(Mode::Legacy.completed(wanted))
}

/// The user to go on with for `request`, and the verb of the constrained mode that allowed it, if one did.
pub(crate) async fn impersonate_for(
    authorizer: &Authorizer,
    metrics: &ImpersonationMetrics,
    caller: User,
    headers: &HeaderMap,
    request: &RequestInfo,
) -> Result<(User, Option<&'static str>), ApiError> {
    let Some(wanted) = wanted::from_headers(headers)? else { return Ok((caller, None)) };
    let began = Instant::now();
    let mut refusal = None;
    for mode in Mode::ALL {
        if !mode.applies(&caller, &wanted) {
            continue;
        }
        let seen = mode.caller_as_authorized(&caller);
        let check = Check { authorizer, metrics: Some(metrics), mode, caller: &seen };
        match check.request_as(&wanted, request).await {
            Ok(()) => {
                metrics.attempt(mode.name(), true, began.elapsed());
                return Ok((mode.completed(wanted), mode.is_constrained().then(|| mode.verb())));
            }
            Err(error) => refusal = refusal.or(Some(error)),
        }
    }
    metrics.attempt("", false, began.elapsed());
    Err(refusal.expect("the legacy mode applies to every user"))
}
