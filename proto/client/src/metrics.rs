//! Counts the requests of all clients in the process, under client-go's names.

use std::sync::LazyLock;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use crate::error::Error;

const BUCKETS: [f64; 12] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];

type Requests = Family<[(&'static str, String); 2], Counter>;
type Seconds = Family<[(&'static str, &'static str); 1], Histogram>;

static REQUESTS: LazyLock<Requests> = LazyLock::new(Family::default);
static SECONDS: LazyLock<Seconds> =
    LazyLock::new(|| Family::new_with_constructor(|| Histogram::new(BUCKETS)));

pub fn register(registry: &mut Registry) {
    registry.register("rest_client_requests", "Requests to the API server, except watches", REQUESTS.clone());
    registry.register("rest_client_request_duration_seconds", "Time of such a request", SECONDS.clone());
}

/// A call over gRPC counts with the method and the code that it would have over REST.
pub(crate) fn request_ended(method: &'static str, error: Option<&Error>, took: Duration) {
    let code = match error {
        None if method == "POST" => "201".to_owned(),
        None => "200".to_owned(),
        Some(error) => error.code().map_or_else(|| "<error>".to_owned(), |code| code.to_string()),
    };
    REQUESTS.get_or_create(&[("code", code), ("method", method.to_owned())]).inc();
    SECONDS.get_or_create(&[("verb", method)]).observe(took.as_secs_f64());
}
