//! Defines the flags for timeouts and retention, with upstream's defaults.

use std::time::Duration;

use balsa_base::flags::duration;
use balsa_schema::error::ApiError;

use crate::limits;

/// A hundred years: a longer duration could overflow a deadline or the TTL of an etcd lease.
const LONGEST: Duration = Duration::from_secs(100 * 365 * 86_400);

#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Timing {
    /// Time limit for a request, except for watches and streams such as logs and exec
    #[arg(long, default_value = "1m0s", value_parser = positive)]
    pub request_timeout: Duration,
    /// A watch without timeoutSeconds is closed after a random time between this many seconds and twice as many
    #[arg(long, default_value_t = limits::WATCH_MIN_TIMEOUT.as_secs() as u32, value_parser = clap::value_parser!(u32).range(1..))]
    pub min_request_timeout: u32,
    /// How long to keep serving after a shutdown signal. /readyz fails during this time
    #[arg(long, default_value = "0s", value_parser = bounded)]
    pub shutdown_delay_duration: Duration,
    /// How long to keep Events. 0 keeps them until they are deleted
    #[arg(long, default_value = "1h0m0s", value_parser = off_or_seconds)]
    pub event_ttl: Duration,
    /// Seconds during which new Events share one etcd lease. Capped at 5% of --event-ttl
    #[arg(long, default_value_t = 60)]
    pub lease_reuse_duration_seconds: u32,
    /// How often to compact etcd's history. 0 leaves compaction to etcd
    #[arg(long, default_value = "5m0s", value_parser = off_or_seconds)]
    pub etcd_compaction_interval: Duration,
    /// Time limit for the "etcd" health check
    #[arg(long, default_value = "2s", value_parser = positive)]
    pub etcd_healthcheck_timeout: Duration,
    /// Time limit for the "etcd-readiness" health check
    #[arg(long, default_value = "2s", value_parser = positive)]
    pub etcd_readycheck_timeout: Duration,
}

impl Timing {
    /// Returns how long a watch without a timeout lasts. It is random, so that clients do not all come back at once.
    pub fn watch_lifetime(&self) -> Duration {
        let least = u64::from(self.min_request_timeout);
        Duration::from_secs(rand::random_range(least..2 * least))
    }

    /// A client's `?timeout=` can shorten `--request-timeout`.
    pub(crate) fn timeout_of(&self, asked: &str) -> Result<Duration, ApiError> {
        let invalid =
            |why| ApiError::bad_request(format!("invalid timeout specified in the request URL - {why}"));
        let nanos = if asked.is_empty() { 0 } else { duration::go_nanos(asked).map_err(invalid)? };
        let asked = if nanos > 0 { Duration::from_nanos(nanos.unsigned_abs()) } else { Duration::MAX };
        Ok(self.request_timeout.min(asked))
    }

    /// An event outlives its TTL by at most this long.
    pub fn lease_reuse(&self) -> Duration {
        Duration::from_secs(u64::from(self.lease_reuse_duration_seconds).min(self.event_ttl.as_secs() / 20))
    }
}

fn bounded(text: &str) -> Result<Duration, String> {
    let value = duration::parse(text)?;
    if value > LONGEST { Err("it must be at most a hundred years".to_owned()) } else { Ok(value) }
}

fn positive(text: &str) -> Result<Duration, String> {
    let value = bounded(text)?;
    if value.is_zero() { Err("it must be longer than 0".to_owned()) } else { Ok(value) }
}

fn off_or_seconds(text: &str) -> Result<Duration, String> {
    let value = bounded(text)?;
    if value.is_zero() || value.as_secs() > 0 {
        Ok(value)
    } else {
        Err("it must be 0, or at least 1s".to_owned())
    }
}
