//! Applies a chaos experiment's faults to the requests of one user, on both transports (ADR 0047).
//!
//! [`before`] runs after authorization and leaves a tap in the request's state, where the other functions find it.
//! A request that is held has no seat of flow control.

use std::sync::Arc;
use std::time::Duration;

use balsa_base::client_faults::{ClientEffect as Effect, ClientFaults, InForce, Tap};
use balsa_schema::error::{ApiError, GroupResource};

use crate::request::{RequestInfo, User};
use crate::serving;

/// Reviews store nothing, and an experiment must remain stoppable.
const SPARED_GROUPS: [&str; 3] =
    ["authentication.k8s.io", "authorization.k8s.io", balsa_machinery::chaos::GROUP];
const WRITES: [&str; 5] = ["create", "update", "patch", "delete", "deletecollection"];
/// As a request's default timeout.
const HOLD_MAX: Duration = Duration::from_mins(1);

pub async fn before(faults: &ClientFaults, user: &User, info: &RequestInfo) -> Result<(), ApiError> {
    // A watch may meet a fault later.
    let may_be_struck = info.verb == "watch" || faults.aim_at(&user.name);
    if !may_be_struck || !info.is_resource_request || SPARED_GROUPS.contains(&info.api_group.as_str()) {
        return Ok(());
    }
    let tap = faults.tap(&user.name, (&info.api_group, &info.resource), &info.namespace);
    if tap.strike(Effect::Unreachable).is_some() {
        hold(&tap, HOLD_MAX, |tap| !tap.find(Effect::Unreachable).is_empty()).await;
        return Err(unanswered());
    }
    if let Some(slow) = tap.strike(Effect::Slow) {
        let is_in_force = |tap: &Tap| tap.find(Effect::Slow).iter().any(|one| Arc::ptr_eq(one, &slow));
        hold(&tap, slow.fault.latency, is_in_force).await;
    }
    refuse_if_doomed(&tap).await?;
    if tap.strike(Effect::TooManyRequests).is_some() {
        return Err(ApiError::too_many_requests("a chaos experiment throttles this client", 1));
    }
    if matches!(info.verb.as_str(), "update" | "patch") && tap.strike(Effect::Conflict).is_some() {
        return Err(ApiError::modified(&GroupResource::new(&info.api_group, &info.resource), &info.name));
    }
    if WRITES.contains(&info.verb.as_str()) {
        tap.hide_write();
    }
    serving::set_tap(&info.verb, tap);
    Ok(())
}

/// Runs after a request has succeeded. An error replaces the answer.
pub async fn after() -> Result<(), ApiError> {
    let Some(tap) = serving::tap(&WRITES) else {
        return Ok(());
    };
    tap.strike(Effect::Kill);
    Box::pin(refuse_if_doomed(&tap)).await?;
    tap.strike(Effect::LostAnswer).map_or(Ok(()), |_| Err(unanswered()))
}

/// The revision at which to serve a list whose resource last changed at `last_change`.
pub fn stale_revision(last_change: impl Fn() -> u64) -> Option<u64> {
    let faults = serving::tap(&["list"])?.find(Effect::StaleList);
    faults.iter().find(|one| one.revision < last_change() && one.strikes()).map(|one| one.revision)
}

/// A streamed list cannot be stale. After this refusal, client-go sends an ordinary one.
pub fn refuse_streamed_list() -> Result<(), ApiError> {
    let is_stale = serving::tap(&["watch"]).is_some_and(|tap| !tap.find(Effect::StaleList).is_empty());
    if is_stale {
        Err(ApiError::bad_request(
            "a chaos experiment serves this client stale lists, which are not streamed",
        ))
    } else {
        Ok(())
    }
}

async fn refuse_if_doomed(tap: &Tap) -> Result<(), ApiError> {
    if !tap.is_doomed() {
        return Ok(());
    }
    hold(tap, HOLD_MAX, Tap::is_doomed).await;
    Err(unanswered())
}

async fn hold(tap: &Tap, longest: Duration, lasts: impl Fn(&Tap) -> bool) {
    let mut tap = tap.clone();
    let ended = async {
        while lasts(&tap) {
            tap.changed().await;
        }
    };
    tokio::time::timeout(longest, ended).await.ok();
}

fn unanswered() -> ApiError {
    ApiError::timeout("a chaos experiment withheld the answer")
}

/// The faults of one open watch.
pub struct WatchFaults {
    pub tap: Tap,
    /// Events are being held back, so a bookmark must not pass them.
    pub is_stalled: bool,
    /// The faults that do not count this watch again.
    met: Vec<Arc<InForce>>,
}

impl WatchFaults {
    /// `gone` ends only the watches that were open before it, or a client could never list and watch again.
    pub fn of_request() -> Option<Box<Self>> {
        serving::tap(&["watch"])
            .map(|tap| Box::new(Self { met: tap.find(Effect::Gone), tap, is_stalled: false }))
    }

    pub fn is_gone(&mut self) -> bool {
        self.meets(self.tap.find(Effect::Gone))
    }

    pub fn stalls(&mut self, has_events: impl FnOnce() -> bool) -> bool {
        let faults = [Effect::StalledWatch, Effect::Unreachable].map(|effect| self.tap.find(effect)).concat();
        self.is_stalled = !faults.is_empty() || self.tap.is_cache_stale();
        if self.is_stalled && has_events() {
            self.meets(faults);
        }
        self.is_stalled
    }

    fn meets(&mut self, mut faults: Vec<Arc<InForce>>) -> bool {
        faults.retain(|one| !self.met.iter().any(|known| Arc::ptr_eq(known, one)));
        self.met.extend_from_slice(&faults);
        faults.iter().filter(|one| one.strikes()).count() > 0
    }
}
