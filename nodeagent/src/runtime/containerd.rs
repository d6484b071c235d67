//! containerd as a supervised child: its own root, state, socket and configuration under one folder.
//!
//! ```text
//! absent ──spawn──► starting ──socket answers──► running ──process dies──► (back-off) ──► starting
//!    └──pid file names a live containerd of this folder, socket answers──► adopted ──dies──► starting
//! ```
//! Promised: containers outlive both of us. containerd is in its own process group (Ctrl-C does not reach it), it is not
//! killed when this process is, and its shims are children of init. After `kill -9` of balsa the next start adopts it.
//! A clean stop ends containerd with SIGTERM, which leaves the shims and their containers running.

use std::convert::Infallible;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

pub use balsa_network::pod_network::cni::folders::cni_bin_dir;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tokio::net::UnixStream;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::carried::{self, Importer};
use super::cri::Cri;
use super::rejection::{self, Rejection};
use super::state_dir::StateDir;
use super::{Runtime, additions, configuration};
pub use crate::error::runtime::ContainerdError as Error;
use crate::host::mounts;
use crate::remove_tree::remove_tree;
use crate::{blocking, cgroup, limits};

#[derive(Debug, Clone)]
pub struct Config {
    /// Everything of containerd is below this folder.
    pub folder: PathBuf,
    /// CNI configuration is read from here; whoever sets up the pod network writes it.
    pub cni_conf_dir: PathBuf,
    pub cni_bin_dir: PathBuf,
    /// The image archives here are imported at start.
    pub images_dir: PathBuf,
    pub cgroup_driver: cgroup::Driver,
}

impl Config {
    pub fn under(data_dir: &Path) -> Self {
        Self {
            folder: data_dir.join("containerd"),
            cni_conf_dir: data_dir.join("cni"),
            cni_bin_dir: cni_bin_dir().into(),
            images_dir: data_dir.join("images"),
            cgroup_driver: cgroup::Driver::default(),
        }
    }

    pub fn socket(&self) -> PathBuf {
        self.folder.join("containerd.sock")
    }

    /// Where containerd mounts file systems of containers and images.
    pub fn mount_dirs(&self) -> [PathBuf; 2] {
        [self.folder.join("state"), self.folder.join("root/tmpmounts")]
    }

    pub(crate) fn state_dir(&self) -> StateDir {
        StateDir { path: self.folder.join("state"), socket: self.socket() }
    }

    fn config_file(&self) -> PathBuf {
        self.folder.join("config.toml")
    }

    fn pid_file(&self) -> PathBuf {
        self.folder.join("containerd.pid")
    }

    fn log_file(&self) -> PathBuf {
        self.folder.join("containerd.log")
    }
}

/// A containerd that answers. `run` keeps it so.
pub struct Containerd {
    config: Config,
    process: Process,
    snapshotter: &'static str,
}

enum Process {
    Child(Child),
    /// Started by an earlier life of this agent.
    Adopted(Pid),
}

const PROGRAM: &str = "containerd";

impl Containerd {
    /// Adopts or starts; returns when CRI answers and the carried images are there.
    pub async fn start(config: Config) -> Result<Self, Error> {
        if config.socket().as_os_str().len() > limits::SOCKET_PATH_BYTES {
            return Err(Error::SocketPathTooLong { path: config.socket() });
        }
        let prepared = config.clone();
        let snapshotter = blocking::run(move || prepare(&prepared)).await?;
        let (containerd, rejection) = Self::launch_with_additions(config, snapshotter).await?;
        let importer = Importer::new(&containerd.config.socket(), snapshotter);
        importer.ensure_pause().await?;
        let archives = carried::folder::import(&importer, &containerd.config.images_dir).await;
        let rejections = rejection.into_iter().chain(archives.rejections).collect();
        let folder = containerd.config.folder.clone();
        blocking::run(move || rejection::save(&folder, rejections)).await;
        Ok(containerd)
    }

    /// Falls back to the last working settings if `conf.d` has a mistake, or if containerd does not start with it.
    async fn launch_with_additions(
        config: Config,
        snapshotter: &'static str,
    ) -> Result<(Self, Option<Rejection>), Error> {
        let owned = config.clone();
        let (wanted, accepted) =
            blocking::run(move || (additions::read(&owned), additions::accepted(&owned))).await;
        let wanted = wanted.unwrap_or_else(|error| {
            warn!(error = &error as &dyn std::error::Error, "containerd keeps its last working settings");
            accepted.clone()
        });
        if wanted == accepted {
            return Ok((Self::launch(&config, snapshotter, wanted).await?, None));
        }
        match Self::launch(&config, snapshotter, wanted.clone()).await {
            Ok(containerd) => {
                blocking::run(move || additions::accept(&config, &wanted)).await;
                Ok((containerd, None))
            }
            Err(error @ (Error::Ended { .. } | Error::NotReady { .. } | Error::Addition { .. })) => {
                let containerd = Self::launch(&config, snapshotter, accepted).await?;
                let message = format!(
                    "containerd keeps its last working settings; correct the files in {}, and restart Balsa: {error}",
                    additions::folder(&config).display()
                );
                warn!("{message}");
                let reject = move || Rejection::of(&additions::files(&config).unwrap_or_default(), message);
                Ok((containerd, Some(blocking::run(reject).await)))
            }
            Err(error) => Err(error),
        }
    }

    async fn launch(config: &Config, snapshotter: &'static str, additions: Value) -> Result<Self, Error> {
        let old = tokio::fs::read(config.config_file()).await.ok();
        let owned = config.clone();
        blocking::run(move || write_config(&owned, snapshotter, &additions)).await?;
        let is_changed = old != tokio::fs::read(config.config_file()).await.ok();
        let process = match adopt(config).await {
            // containerd reads its configuration only when it starts.
            Some(pid) if is_changed => {
                Self { config: config.clone(), process: Process::Adopted(pid), snapshotter }.stop().await;
                Process::Child(spawn(config).await?)
            }
            Some(pid) => {
                info!(pid = pid.as_raw(), "containerd of an earlier start adopted");
                Process::Adopted(pid)
            }
            None => Process::Child(spawn(config).await?),
        };
        Ok(Self { config: config.clone(), process, snapshotter })
    }

    pub fn socket(&self) -> PathBuf {
        self.config.socket()
    }

    /// Restarts containerd whenever it dies; on shutdown stops it and leaves the shims.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let (first, longest) = limits::CONTAINERD_BACKOFF;
        let (backoff, mut pause) = (limits::Backoff { first, longest }, first);
        loop {
            let since = Instant::now();
            tokio::select! {
                () = self.process.ended() => {}
                never = keep_log_small(&self.config) => match never {},
                never = super::shims::sweep(self.config.socket()) => match never {},
                () = shutdown.cancelled() => return self.stop().await,
            }
            if since.elapsed() > limits::CONTAINERD_READY {
                pause = first;
            }
            warn!("containerd ended; it is started again");
            // Also before the first try: one that starts and dies at once would be started without end.
            loop {
                tokio::select! {
                    () = tokio::time::sleep(pause) => pause = backoff.after(pause),
                    () = shutdown.cancelled() => return,
                }
                match spawn(&self.config).await {
                    Ok(child) => break self.process = Process::Child(child),
                    Err(error) => warn!(error = %error, "containerd does not start; tried again"),
                }
            }
            let importer = Importer::new(&self.config.socket(), self.snapshotter);
            if let Err(error) = importer.ensure_pause().await {
                warn!(%error, "the sandbox image is not there");
            }
        }
    }

    /// SIGTERM ends the daemon alone: shims and containers go on.
    pub async fn stop(mut self) {
        if let Some(pid) = self.process.pid() {
            if let Err(error) = kill(pid, Signal::SIGTERM) {
                warn!(%error, "cannot signal containerd");
            }
            if tokio::time::timeout(limits::CONTAINERD_STOP, self.process.ended()).await.is_err() {
                warn!("containerd did not end in time; left alone");
                return;
            }
        }
        // The next start finds no pid file and need not ask whether it may adopt.
        tokio::fs::remove_file(self.config.pid_file()).await.ok();
        self.config.state_dir().release().await;
    }
}

impl Process {
    fn pid(&self) -> Option<Pid> {
        match self {
            Self::Child(child) => child.id().and_then(|id| i32::try_from(id).ok()).map(Pid::from_raw),
            Self::Adopted(pid) => Some(*pid),
        }
    }

    /// Returns when the process is gone.
    async fn ended(&mut self) {
        match self {
            Self::Child(child) => {
                if let Err(error) = child.wait().await {
                    warn!(%error, "cannot wait for containerd");
                }
            }
            Self::Adopted(pid) => {
                let mut tick = tokio::time::interval(limits::RELIST);
                while is_containerd(*pid, None) && exit_of(*pid).await.is_err() {
                    tick.tick().await;
                }
            }
        }
    }
}

/// Creates the folders, and returns the snapshotter.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn prepare(config: &Config) -> Result<&'static str, Error> {
    for path in [&config.folder, &config.cni_conf_dir] {
        std::fs::create_dir_all(path).map_err(|source| Error::Prepare { path: path.clone(), source })?;
    }
    if let Err(error) = std::fs::create_dir_all(&config.images_dir) {
        warn!(folder = %config.images_dir.display(), %error, "the folder for image archives cannot be created");
    }
    Ok(if overlay_works(&config.folder) { "overlayfs" } else { "native" })
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn write_config(config: &Config, snapshotter: &str, additions: &Value) -> Result<(), Error> {
    let path = config.config_file();
    let text = configuration::text(config, snapshotter, additions)?;
    let written = File::create(&path).and_then(|mut file| {
        // The operator's settings may hold the password of a registry.
        file.set_permissions(PermissionsExt::from_mode(0o600))?;
        file.write_all(text.as_bytes())
    });
    written.map_err(|source| Error::Prepare { path, source })
}

/// Mounting is the only sure test: overlayfs refuses some file systems below it.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn overlay_works(folder: &Path) -> bool {
    let probe = folder.join("overlay-probe");
    let [lower, upper, work, merged] = ["lower", "upper", "work", "merged"].map(|name| probe.join(name));
    let made = [&lower, &upper, &work, &merged].iter().all(|path| std::fs::create_dir_all(path).is_ok());
    let options =
        format!("lowerdir={},upperdir={},workdir={}", lower.display(), upper.display(), work.display());
    let mounted = made
        && nix::mount::mount(
            Some("overlay"),
            &merged,
            Some("overlay"),
            nix::mount::MsFlags::empty(),
            Some(options.as_str()),
        )
        .is_ok();
    let removed = mounts::unmount_below(&probe).and_then(|()| remove_tree(&probe));
    if let Err(error) = removed {
        warn!(%error, "a probe of overlayfs is left");
    }
    mounted
}

async fn adopt(config: &Config) -> Option<Pid> {
    // The pid file is missing if the agent was killed right after it started containerd.
    let listener = UnixStream::connect(config.socket()).await.ok().and_then(|it| it.peer_cred().ok()?.pid());
    let noted =
        tokio::fs::read_to_string(config.pid_file()).await.ok().and_then(|text| text.trim().parse().ok());
    let is_ours = |pid: &Pid| is_containerd(*pid, Some(&config.config_file()));
    let pid = listener.into_iter().chain(noted).map(Pid::from_raw).find(is_ours)?;
    let deadline = Instant::now() + limits::CONTAINERD_READY;
    while is_ours(&pid) {
        if answers(config).await {
            return Some(pid);
        }
        if Instant::now() > deadline {
            // It holds the lock of its database, so no other could start. The shims keep the containers.
            warn!(pid = pid.as_raw(), "containerd of an earlier start does not answer; it is replaced");
            kill(pid, Signal::SIGKILL).ok();
            break;
        }
        tokio::time::sleep(POLL).await;
    }
    None
}

/// Fails on kernels before 5.3, which have no pidfd.
async fn exit_of(pid: Pid) -> io::Result<()> {
    let pid = rustix::process::Pid::from_raw(pid.as_raw()).ok_or(io::ErrorKind::InvalidInput)?;
    let process = rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty())?;
    // A pipe is tokio's only safe wrapper of a descriptor. It is never read.
    pipe::Receiver::from_owned_fd_unchecked(process)?.readable().await
}

/// Guards against a pid that was given to another process since.
#[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
fn is_containerd(pid: Pid, config_file: Option<&Path>) -> bool {
    let Ok(command) = std::fs::read(format!("/proc/{pid}/cmdline")) else { return false };
    let mut words = command.split(|byte| *byte == 0);
    let is_program = words.next().is_some_and(|word| word.ends_with(PROGRAM.as_bytes()));
    is_program && config_file.is_none_or(|path| words.any(|word| word == path.as_os_str().as_encoded_bytes()))
}

/// The time between looks at a socket that is about to appear.
const POLL: Duration = Duration::from_millis(10);

async fn spawn(config: &Config) -> Result<Child, Error> {
    // containerd drops each container whose status it cannot write anew, and the agent would start that one a second time.
    if crate::host::spare::is_full(&config.folder) {
        return Err(Error::DiskFull { folder: config.folder.clone() });
    }
    config.state_dir().attach().await;
    let owned = config.clone();
    let log = blocking::run(move || log_file(&owned)).await?;
    let errors = log.try_clone().map_err(|source| Error::Prepare { path: config.log_file(), source })?;
    let mut command = Command::new(PROGRAM);
    command.arg("--config").arg(config.config_file());
    // containerd and runc would report to systemd in the name of our unit.
    command.env_remove("NOTIFY_SOCKET");
    command.stdin(Stdio::null()).stdout(Stdio::from(log)).stderr(Stdio::from(errors));
    let mut child = command.process_group(0).spawn().map_err(|source| match source.kind() {
        io::ErrorKind::NotFound => Error::NotInstalled { program: PROGRAM.to_owned() },
        _ => Error::Spawn { program: PROGRAM.to_owned(), source },
    })?;
    let pid = child.id().unwrap_or_default();
    let path = config.pid_file();
    tokio::fs::write(&path, pid.to_string()).await.map_err(|source| Error::Prepare { path, source })?;
    let deadline = Instant::now() + limits::CONTAINERD_READY;
    while !answers(config).await {
        if let Ok(Some(status)) = child.try_wait() {
            return Err(Error::Ended { status, log: config.log_file() });
        }
        if Instant::now() > deadline {
            // The next one could not have its folders.
            child.kill().await.ok();
            return Err(Error::NotReady { log: config.log_file() });
        }
        tokio::time::sleep(POLL).await;
    }
    info!(pid, socket = %config.socket().display(), "containerd answers");
    Ok(child)
}

async fn answers(config: &Config) -> bool {
    let asked = async { Cri::new(&config.socket()).version().await.is_ok() };
    tokio::fs::try_exists(config.socket()).await.unwrap_or(false)
        && tokio::time::timeout(limits::RUNTIME_SILENT, asked).await == Ok(true)
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn log_file(config: &Config) -> Result<File, Error> {
    let path = config.log_file();
    let opened = shorten(&path, limits::CONTAINERD_LOG_BYTES)
        .and_then(|()| OpenOptions::new().create(true).append(true).open(&path));
    opened.map_err(|source| Error::Prepare { path, source })
}

/// containerd writes into the file that it was started with, also after this agent has gone, so the file stays and is emptied.
async fn keep_log_small(config: &Config) -> Infallible {
    loop {
        tokio::time::sleep(limits::RESYNC).await;
        let log = config.log_file();
        if let Err(error) = blocking::run(move || shorten(&log, limits::CONTAINERD_LOG_BYTES)).await {
            warn!(%error, "the log of containerd is not rotated");
        }
    }
}

/// A log beyond `max_bytes` is copied to `….log.old` and begins anew. Whoever writes it appends, and so goes on at its start.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn shorten(log: &Path, max_bytes: u64) -> io::Result<()> {
    if !std::fs::metadata(log).is_ok_and(|meta| meta.len() > max_bytes) {
        return Ok(());
    }
    std::fs::copy(log, log.with_extension("log.old"))?;
    OpenOptions::new().write(true).open(log)?.set_len(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_log_begins_anew_for_the_one_who_writes_it() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("containerd.log");
        let mut writer = OpenOptions::new().create(true).append(true).open(&log).unwrap();
        for line in ["one\n", "two\n", "three\n", "four\n"] {
            shorten(&log, 7).unwrap();
            writer.write_all(line.as_bytes()).unwrap();
        }
        let read = |path: &Path| std::fs::read_to_string(path).unwrap();
        assert_eq!(
            (read(&log.with_extension("log.old")), read(&log)),
            ("one\ntwo\n".into(), "three\nfour\n".into())
        );
    }
}
