//! Calls the container runtime over CRI, and supervises containerd.
//!
//! | file | what |
//! |---|---|
//! | [`cri`] | the trait over a CRI v1 socket: containerd, CRI-O |
//! | [`fake`] | the trait in memory |
//! | [`containerd`] | containerd as a supervised child, with its own root, state and socket |
//! | [`configuration`], [`handlers`] | its `config.toml`, and the runtimes that a RuntimeClass can name |
//! | [`registries`] | mirrors, CAs and credentials from `registries.yaml` |
//! | [`additions`] | the operator's settings in `conf.d` |
//! | [`review`], [`rejection`] | mistakes in the operator's files, for `balsa status` |
//! | [`task_events`] | events of containerd 1.x |
//! | [`archive`] | image archives made here: one layer, one static program |
//! | [`network_namespace`] | namespaces that a runtime cannot remove |
//! | [`carried`] | images that come with us: the sandbox image, and archives in a folder |
//! | [`image_removal`] | `balsa image remove` |
//!
//! Contract: verbs are idempotent where CRI says so (stop and remove of something unknown succeed). A verb that the
//! runtime does not have answers [`Error::is_unimplemented`]. All times are nanoseconds since the epoch, as on the wire.

mod additions;
pub mod archive;
pub mod carried;
mod cdi;
mod checkpoint;
mod configuration;
pub mod containerd;
pub mod cri;
mod ctr;
pub mod fake;
pub mod features;
mod handlers;
mod image_mount;
mod image_name;
#[doc(hidden)]
pub mod image_removal;
pub mod log_line;
mod metered;
mod network_namespace;
mod operator_file;
pub(crate) mod registries;
mod rejection;
#[doc(hidden)]
pub mod review;
pub mod shims;
pub(crate) mod state_dir;
mod task_events;

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use balsa_wire::cri as api;
use futures::stream::BoxStream;

pub use crate::error::runtime::CriError as Error;

pub use crate::compat::runtime::*;

pub type Result<T> = std::result::Result<T, Error>;

/// Which streams an exec or attach wants.
#[derive(Debug, Clone, Copy, Default)]
pub struct Streams {
    pub stdin: bool,
    pub stdout: bool,
    pub stderr: bool,
    pub tty: bool,
}

#[async_trait]
pub trait Runtime: Send + Sync + 'static {
    async fn version(&self) -> Result<api::VersionResponse>;
    async fn status(&self) -> Result<Vec<api::RuntimeCondition>>;
    async fn features(&self) -> Result<features::Features> {
        Ok(features::Features::default())
    }
    async fn update_pod_cidr(&self, pod_cidr: &str) -> Result<()>;

    async fn run_sandbox(&self, config: api::PodSandboxConfig, handler: &str) -> Result<String>;
    async fn stop_sandbox(&self, id: &str) -> Result<()>;
    async fn remove_sandbox(&self, id: &str) -> Result<()>;
    async fn sandbox_status(&self, id: &str) -> Result<api::PodSandboxStatus>;
    /// With a pod uid: that pod's; without: all.
    async fn list_sandboxes(&self, pod_uid: Option<&str>) -> Result<Vec<api::PodSandbox>>;

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: api::ContainerConfig,
        sandbox: api::PodSandboxConfig,
    ) -> Result<String>;
    async fn start_container(&self, id: &str) -> Result<()>;
    /// SIGTERM (or the image's stop signal), then SIGKILL after `grace`. Returns when it is dead.
    async fn stop_container(&self, id: &str, grace: Duration) -> Result<()>;
    async fn remove_container(&self, id: &str) -> Result<()>;
    async fn list_containers(&self, pod_uid: Option<&str>) -> Result<Vec<api::Container>>;
    async fn container_status(&self, id: &str) -> Result<api::ContainerStatus>;
    async fn update_container(&self, _id: &str, _resources: api::LinuxContainerResources) -> Result<()> {
        Err(Error::new(
            "UpdateContainerResources",
            tonic::Code::Unimplemented,
            "the runtime cannot resize containers",
        ))
    }
    /// Whether containers get the CDI devices of their configuration. A runtime without CDI leaves them out silently.
    async fn has_cdi(&self) -> Result<bool> {
        Ok(false)
    }
    async fn reopen_log(&self, id: &str) -> Result<()>;
    async fn checkpoint(&self, _id: &str, _archive: &str, _timeout: Duration) -> Result<()> {
        Err(Error::new(
            "CheckpointContainer",
            tonic::Code::Unimplemented,
            "this runtime makes no checkpoints",
        ))
    }
    async fn container_stats(&self) -> Result<Vec<api::ContainerStats>>;

    /// `timeout` zero: no limit. A command that overran it answers `DeadlineExceeded`.
    async fn exec_sync(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<api::ExecSyncResponse>;
    async fn exec_url(&self, id: &str, command: Vec<String>, streams: Streams) -> Result<String>;
    async fn attach_url(&self, id: &str, streams: Streams) -> Result<String>;
    async fn port_forward_url(&self, sandbox_id: &str, ports: Vec<i32>) -> Result<String>;

    /// May return only with the first event. The lists may show a change a moment after its event.
    async fn events(&self) -> Result<BoxStream<'static, Result<api::ContainerEventResponse>>>;

    async fn image_status(&self, image: &str) -> Result<Option<api::Image>>;
    async fn list_images(&self) -> Result<Vec<api::Image>>;
    async fn pull_image(
        &self,
        image: &str,
        auth: Option<api::AuthConfig>,
        sandbox: api::PodSandboxConfig,
    ) -> Result<String>;
    async fn remove_image(&self, image: &str) -> Result<()>;
    async fn image_fs_used_bytes(&self) -> Result<u64>;
    /// A folder on the file system that holds the images, if the runtime names one.
    async fn image_fs_path(&self) -> Option<PathBuf> {
        None
    }
    /// The file system of the writable layers, if the runtime reports it apart from the images'.
    async fn container_fs(&self) -> Option<api::FilesystemUsage> {
        None
    }
    /// Mounts the files of an image read-only on a folder of the host.
    async fn mount_image(&self, _image_id: &str, _target: &Path) -> Result<()> {
        Err(image_mount::unsupported())
    }
    async fn unmount_image(&self, _target: &Path) -> Result<()> {
        Err(image_mount::unsupported())
    }
}
