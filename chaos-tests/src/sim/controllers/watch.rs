//! Serves the watches of one process. Each keeps its own order and has its own delay.

use balsa_client::transport::WatchStream;
use balsa_wire::resources::watch_event::Type;
use balsa_wire::resources::watch_request::Request;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{
    Projection, WatchCreate, WatchEvent, WatchEvents, WatchMark, WatchRequest, WatchResponse,
};
use futures::StreamExt;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::cluster::{encode, now_ms, sleep_ms};
use super::faults::Fault;
use super::history::Write;
use super::link::{Link, kind_of};

const ANSWERS_QUEUED: usize = 64;
/// The longest pause between two events of a backlog or a list. Plans run in between, on the states that it passes through.
const PACE_MS: u64 = 30;
const LAG_POLL_MS: u64 = 2_000;

struct Watch {
    link: Link,
    create: WatchCreate,
    answers: mpsc::Sender<WatchResponse>,
    /// The tasks of a crashed process end in no fixed order, so they must not draw from the cluster's generator.
    random: SmallRng,
}

pub fn serve(link: Link, mut requests: mpsc::Receiver<WatchRequest>) -> WatchStream {
    let (answers, stream) = mpsc::channel(ANSWERS_QUEUED);
    tokio::spawn(async move {
        while let Some(request) = requests.recv().await {
            let Some(Request::Create(create)) = request.request else { continue };
            let random =
                SmallRng::seed_from_u64((now_ms() << 20) + create.watch_id * 2 + link.process as u64);
            tokio::spawn(Watch { link: link.clone(), create, answers: answers.clone(), random }.run());
        }
    });
    ReceiverStream::new(stream).map(Ok).boxed()
}

impl Watch {
    async fn run(mut self) -> Option<()> {
        let kind = kind_of(self.create.target.as_ref()?);
        let (queue, mut writes) = mpsc::unbounded_channel();
        let (listed, mark, latency_ms) = {
            let mut cluster = self.link.cluster.lock();
            cluster.watches.push((kind, queue));
            (
                cluster.objects.last_writes(kind),
                WatchMark { resource_version: cluster.revision() },
                cluster.schedule.latency_ms,
            )
        };
        for write in listed {
            self.tell(&write).await?;
        }
        self.send(Response::Synced(mark)).await?;
        loop {
            let write = writes.recv().await?;
            sleep_ms((write.at_ms + self.random.random_range(0..latency_ms)).saturating_sub(now_ms())).await;
            let relists = self.lags(kind) && self.random.random_bool(0.5);
            while self.lags(kind) {
                sleep_ms(self.random.random_range(1..LAG_POLL_MS)).await;
            }
            if relists {
                return self.send(Response::Compacted(mark)).await;
            }
            self.tell(&write).await?;
        }
    }

    fn lags(&self, kind: &'static str) -> bool {
        self.link.cluster.lock().schedule.has(Fault::Lag(self.link.process, kind))
    }

    async fn tell(&mut self, write: &Write) -> Option<()> {
        sleep_ms(self.random.random_range(1..PACE_MS)).await;
        let json = match self.create.projection() {
            Projection::Full => encode(&write.object),
            Projection::Metadata => format!(r#"{{"metadata":{}}}"#, write.object["metadata"]).into(),
        };
        let r#type = if write.removed { Type::Deleted } else { Type::Modified }.into();
        let events = vec![WatchEvent { r#type, json, resource_version: write.revision }];
        self.send(Response::Events(WatchEvents { events })).await
    }

    async fn send(&self, response: Response) -> Option<()> {
        self.answers
            .send(WatchResponse { watch_id: self.create.watch_id, response: Some(response) })
            .await
            .ok()
    }
}
