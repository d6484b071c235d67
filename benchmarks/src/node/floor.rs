//! The floor of a pod's start: its messages, answered one at a time by a server that only sends constant bytes and syncs.

use anyhow::{Result, ensure};
use balsa_lab::Cluster;

use super::readings::Metrics;
use crate::connection::{Connection, Write};
use crate::https_floor::Floor;
use crate::servers::data_dir;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Messages {
    pub writes: usize,
    /// Reads, watch events and calls of the runtime.
    pub others: usize,
}

impl Messages {
    /// Counts since the cluster's start.
    pub fn read(cluster: &Cluster) -> Result<Self> {
        Self::count(&Metrics::of_api_server(cluster)?, &Metrics::of_agent(cluster)?)
    }

    fn count(server: &Metrics, agent: &Metrics) -> Result<Self> {
        let requests = |verb| server.sum(&format!("apiserver_request_total{{verb=\"{verb}\""));
        let counts @ [writes, reads, events, calls] = [
            ["POST", "PUT", "PATCH", "APPLY", "DELETE"].map(requests).iter().sum(),
            ["GET", "LIST"].map(requests).iter().sum(),
            server.sum("apiserver_watch_events_total"),
            agent.sum("kubelet_runtime_operations_total"),
        ]
        .map(|count| count as usize);
        ensure!(
            !counts.contains(&0),
            "/metrics lacks a counter: {writes} writes, {reads} reads, {events} watch events, {calls} runtime calls"
        );
        Ok(Self { writes, others: reads + events + calls })
    }

    pub fn since(self, before: Self) -> Self {
        Self { writes: self.writes - before.writes, others: self.others - before.others }
    }

    /// The server's CPU time, if each answer has `bytes`.
    pub fn floor_seconds(self, bytes: usize) -> Result<f64> {
        let dir = data_dir()?;
        let floor = Floor::start(dir.path(), &[("", bytes)])?;
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let mut connection = Connection::open(&floor.access).await?;
            let write = Write::create("/", &serde_json::json!({}));
            // The end of the handshake and the growth of the log's file do not count.
            write.send(&mut connection).await?;
            let before = floor.cpu_seconds();
            for _ in 0..self.writes {
                write.send(&mut connection).await?;
            }
            for _ in 0..self.others {
                connection.ask("GET", "/", "", "").await?;
            }
            Ok(floor.cpu_seconds() - before)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Messages, Metrics};

    const SERVER: &str = r#"apiserver_request_total{verb="POST",resource="pods"} 1
apiserver_request_total{verb="PATCH",resource="pods"} 2
apiserver_request_total{verb="LIST",resource="pods"} 4
apiserver_request_total{verb="WATCH",resource="pods"} 8
apiserver_watch_events_total{resource="pods"} 16
apiserver_watch_events_sizes_count{resource="pods"} 16"#;

    fn count(agent: &str) -> anyhow::Result<Messages> {
        Messages::count(&Metrics(SERVER.into()), &Metrics(agent.into()))
    }

    #[test]
    fn writes_are_counted_apart_from_other_messages() {
        let counted = count(r#"kubelet_runtime_operations_total{operation_type="version"} 32"#);
        assert_eq!(counted.unwrap(), Messages { writes: 3, others: 4 + 16 + 32 });
    }

    #[test]
    fn a_missing_counter_is_an_error() {
        assert!(count("").unwrap_err().to_string().ends_with("0 runtime calls"));
    }
}
