//! Sends spans to the collector, some at a time. Nothing waits for it: what does not fit into its queue is left out.

use std::time::Duration;

use http::uri::PathAndQuery;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use super::otlp::{
    ExportRequest, ExportResponse, KeyValue, Resource, ResourceSpans, Scope, ScopeSpans, Span,
};
use crate::egress::Dialer;

/// Spans that wait to be sent; the OpenTelemetry default.
pub(super) const QUEUE: usize = 2048;
/// Spans of one message; likewise…
const BATCH: usize = 512;
/// … and how long the first of them waits.
const INTERVAL: Duration = Duration::from_secs(5);
/// A collector that has not answered by then is given up; the next spans try again.
const TIMEOUT: Duration = Duration::from_secs(10);
const PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

pub struct Exporter {
    spans: mpsc::Receiver<Span>,
    collector: Channel,
    /// Tells this server from others.
    instance: String,
}

impl Exporter {
    pub(super) fn new(spans: mpsc::Receiver<Span>, collector: Endpoint, dialer: Dialer) -> Exporter {
        let collector = collector.connect_timeout(TIMEOUT).connect_with_connector_lazy(dialer);
        Exporter { spans, collector, instance: format!("apiserver-{}", uuid::Uuid::new_v4()) }
    }

    /// Sends what there is at shutdown, if the collector is quick.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut is_reachable = true;
        while !shutdown.is_cancelled() {
            let batch = self.next_batch(&shutdown).await;
            if batch.is_empty() {
                continue;
            }
            let sent = self.send(batch).await;
            if let Err(error) = &sent {
                // Once, not for every batch.
                if is_reachable {
                    tracing::warn!(error, "the collector takes no spans; they are left out");
                }
                shutdown.run_until_cancelled(tokio::time::sleep(INTERVAL)).await;
            }
            is_reachable = sent.is_ok();
        }
    }

    /// A full batch, or what has come by the end of the interval.
    async fn next_batch(&mut self, shutdown: &CancellationToken) -> Vec<Span> {
        let mut batch = Vec::new();
        let filled = async {
            while batch.len() < BATCH {
                if self.spans.recv_many(&mut batch, BATCH).await == 0 {
                    // No more requests will come.
                    return shutdown.cancelled().await;
                }
            }
        };
        tokio::select! {
            () = filled => {}
            () = tokio::time::sleep(INTERVAL) => {}
            () = shutdown.cancelled() => {}
        }
        batch
    }

    async fn send(&self, spans: Vec<Span>) -> Result<(), String> {
        let mut client = tonic::client::Grpc::new(self.collector.clone());
        let codec = ProstCodec::<ExportRequest, ExportResponse>::default();
        let call = async {
            client.ready().await.map_err(|error| error.to_string())?;
            let request = tonic::Request::new(self.message(spans));
            let answer = client.unary(request, PathAndQuery::from_static(PATH), codec).await;
            answer.map(drop).map_err(|status| status.message().to_owned())
        };
        tokio::time::timeout(TIMEOUT, call).await.map_err(|_| "it does not answer".to_owned())?
    }

    fn message(&self, spans: Vec<Span>) -> ExportRequest {
        let attributes = vec![
            KeyValue::text("service.name", "apiserver"),
            KeyValue::text("service.instance.id", self.instance.clone()),
        ];
        let scope =
            Scope { name: "balsa-apiserver".to_owned(), version: env!("CARGO_PKG_VERSION").to_owned() };
        let scope_spans = vec![ScopeSpans { scope: Some(scope), spans }];
        ExportRequest {
            resource_spans: vec![ResourceSpans { resource: Some(Resource { attributes }), scope_spans }],
        }
    }
}
