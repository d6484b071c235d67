//! What the runtime has of one pod, in our own words.
//!
//! Newest first, since the newest attempt is the one that counts.

use jiff::Timestamp;

use balsa_wire::cri as api;

pub use crate::compat::pod_observed::*;

#[derive(Debug, Clone, Default)]
pub struct Observed {
    pub sandboxes: Vec<Sandbox>,
    pub containers: Vec<Container>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sandbox {
    pub id: String,
    pub attempt: u32,
    pub is_ready: bool,
    /// Empty with host networking.
    pub ips: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Created,
    Running,
    Exited,
    Unknown,
}

#[derive(Debug, Clone)]
pub struct Container {
    pub id: String,
    pub sandbox_id: String,
    pub name: String,
    pub attempt: u32,
    pub state: State,
    pub created_at: Timestamp,
    pub started_at: Option<Timestamp>,
    pub finished_at: Option<Timestamp>,
    pub exit_code: i32,
    pub reason: String,
    pub message: String,
    pub image: String,
    pub image_ref: String,
    pub hash: String,
    /// How often all containers of the pod had been restarted together when this one was made.
    pub round: u32,
    pub user: Option<api::LinuxContainerUser>,
    /// The paths of its recursively read-only mounts.
    pub recursive_read_only: Vec<String>,
}

impl Observed {
    /// The sandbox that containers are started in.
    pub fn ready_sandbox(&self) -> Option<&Sandbox> {
        self.sandboxes.iter().find(|sandbox| sandbox.is_ready)
    }

    /// Keeps one address per family for each sandbox, and puts the node's primary family first.
    pub(crate) fn ordered_like(mut self, host_ips: &[String]) -> Self {
        let prefers_v6 = host_ips.first().is_some_and(|ip| ip.contains(':'));
        for sandbox in &mut self.sandboxes {
            sandbox.ips.sort_by_key(|ip| ip.contains(':') != prefers_v6);
            sandbox.ips.dedup_by_key(|ip| ip.contains(':'));
        }
        self
    }

    /// The newest attempt of this name.
    pub fn container(&self, name: &str) -> Option<&Container> {
        self.containers.iter().find(|container| container.name == name)
    }

    /// The newest attempt that ended before the one that `container` answers.
    pub fn previous(&self, name: &str) -> Option<&Container> {
        let older = self.containers.iter().filter(|container| container.name == name).skip(1);
        older.into_iter().find(|container| container.state == State::Exited)
    }

    /// Containers that hold the pod: running, or about to be.
    pub fn alive(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|c| matches!(c.state, State::Running | State::Unknown))
    }
}
