//! Serves this node's pods to local programs, on the kubelet's socket `pods-api/pods-api.sock` (KEP-4188).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt};
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::watch;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use self::wire::pods_server::{self, PodsServer};
use self::wire::{All, Event, EventType, List, One, Uid};
use crate::plugins::{socket, stock_path};
use crate::pod::facts::{self, Pods};

mod wire {
    tonic::include_proto!("v1alpha1");
}

pub type Encoder = fn(&Pod) -> Option<Vec<u8>>;
type ByUid = BTreeMap<String, Arc<Pod>>;

pub(crate) async fn serve(root_dir: PathBuf, pods: watch::Receiver<Pods>, encoder: Encoder) {
    let routes = Routes::new(PodsServer::new(Server { pods, encoder }));
    socket::serve_as(&root_dir.join(stock_path::PODS_API), "pods-api.sock", routes).await;
}

#[derive(Clone)]
struct Server {
    pods: watch::Receiver<Pods>,
    encoder: Encoder,
}

impl Server {
    fn encode(&self, pod: &Pod) -> Result<Vec<u8>, Status> {
        (self.encoder)(pod)
            .ok_or_else(|| Status::internal(format!("cannot encode the pod {}", facts::name(pod))))
    }

    fn read(&mut self) -> ByUid {
        self.pods.borrow_and_update().values().map(|pod| (facts::uid(pod).to_owned(), pod.clone())).collect()
    }

    /// A slow reader gets only the newest state of each pod, so nothing queues for it.
    fn changes(&mut self, known: &mut ByUid) -> Vec<Result<Event, Status>> {
        let old = std::mem::replace(known, self.read());
        let gone =
            old.iter().filter(|(uid, _)| !known.contains_key(*uid)).map(|(_, pod)| (EventType::Deleted, pod));
        let changed = known.iter().filter_map(|(uid, pod)| match old.get(uid) {
            Some(old) => (!Arc::ptr_eq(old, pod)).then_some((EventType::Modified, pod)),
            None => Some((EventType::Added, pod)),
        });
        gone.chain(changed)
            .map(|(kind, pod)| Ok(Event { r#type: kind.into(), pod: self.encode(pod)? }))
            .collect()
    }
}

#[tonic::async_trait]
impl pods_server::Pods for Server {
    type WatchPodsStream = BoxStream<'static, Result<Event, Status>>;

    async fn watch_pods(&self, _: Request<All>) -> Result<Response<Self::WatchPodsStream>, Status> {
        let (mut server, mut known) = (self.clone(), ByUid::new());
        let mut first = server.changes(&mut known);
        first.push(Ok(Event { r#type: EventType::InitialSyncComplete.into(), pod: Vec::new() }));
        let later = stream::unfold((server, known), |(mut server, mut known)| async move {
            server.pods.changed().await.ok()?;
            Some((stream::iter(server.changes(&mut known)), (server, known)))
        });
        Ok(Response::new(stream::iter(first).chain(later.flatten()).boxed()))
    }

    async fn list_pods(&self, _: Request<All>) -> Result<Response<List>, Status> {
        let pods = self.clone().read().values().map(|pod| self.encode(pod)).collect::<Result<_, _>>()?;
        Ok(Response::new(List { pods }))
    }

    async fn get_pod(&self, request: Request<Uid>) -> Result<Response<One>, Status> {
        let Uid { uid } = request.into_inner();
        let pod = self
            .clone()
            .read()
            .remove(&uid)
            .ok_or_else(|| Status::not_found(format!("pod with UID {uid} not found")))?;
        Ok(Response::new(One { pod: self.encode(&pod)? }))
    }
}

#[cfg(test)]
mod tests {
    use balsa_client::ObjectKey;

    use super::pods_server::Pods as _;
    use super::*;

    #[tokio::test]
    async fn a_watch_tells_a_replaced_pod_from_a_changed_one() {
        let only = |uid: &str| {
            let pod: Pod = serde_json::from_value(serde_json::json!({ "metadata": { "uid": uid } })).unwrap();
            Pods::from(BTreeMap::from([(ObjectKey::new("a", "web"), Arc::new(pod))]))
        };
        let (sender, pods) = watch::channel(only("1"));
        let server = Server { pods, encoder: |pod| Some(facts::uid(pod).into()) };
        let mut events = server.watch_pods(Request::new(All {})).await.unwrap().into_inner();
        for (uid, expected) in
            [("1", &["Added 1", "InitialSyncComplete ", "Modified 1"][..]), ("2", &["Deleted 1", "Added 2"])]
        {
            sender.send_replace(only(uid));
            for expected in expected {
                let event = events.next().await.unwrap().unwrap();
                assert_eq!(format!("{:?} {}", event.r#type(), event.pod.escape_ascii()), *expected);
            }
        }
        assert_eq!(
            server.get_pod(Request::new(Uid { uid: "1".into() })).await.unwrap_err().code(),
            tonic::Code::NotFound
        );
    }
}
