//! Starts an API server and its store, either Balsa's or upstream's.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{DEFAULT_LIFETIME, Pki, PkiOptions};
use balsa_lab::{Process, binary, process, upstream, usage, wait};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::connection::{Access, Connection};
use crate::spread::Spread;

const PATIENCE: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const SERVICES: &str = "10.96.0.0/16";

#[derive(Clone)]
pub enum Program {
    Balsa,
    Stock { server: PathBuf, etcd: PathBuf },
}

impl Program {
    /// The first lines that the programs tell of themselves.
    pub fn version(&self) -> Result<String> {
        let first = |program: &Path| -> Result<String> {
            process::version(Command::new(program))
                .with_context(|| format!("ask {} for its version", program.display()))
        };
        match self {
            Program::Balsa => first(&binary("balsa")?),
            Program::Stock { server, etcd } => Ok(format!("{}, {}", first(server)?, first(etcd)?)),
        }
    }
}

pub struct Side {
    pub access: Access,
    /// From the start of the store until the API server was ready.
    pub start_time: Duration,
    pki: Pki,
    port: u16,
    /// The port of the API server that started last.
    newest_port: u16,
    dir: PathBuf,
    store_command: Command,
    store: Process,
    server_command: Command,
    server: Process,
}

impl Side {
    /// Returns once the server says that it is ready.
    pub fn start(program: Program, dir: &Path, runtime: &Runtime) -> Result<Self> {
        std::fs::create_dir_all(dir).context("make a data directory")?;
        let (port, mut store, mut server) = match program {
            Program::Balsa => (24_400, balsa("store")?, balsa("apiserver")?),
            Program::Stock { server, etcd } => (25_400, Command::new(etcd), Command::new(server)),
        };
        let pki = local_pki(dir)?;
        let (endpoint, peer) =
            (format!("http://127.0.0.1:{}", port + 1), format!("http://127.0.0.1:{}", port + 2));
        member_flags(&mut store, &dir.join("store"), ["one", &endpoint, &peer], &format!("one={peer}"));
        let started = Instant::now();
        let (store, store_command) = (Process::start(&mut store, &dir.join("store.log"))?, store);
        // After a refused connection, a gRPC client waits for a second.
        wait::poll(POLL_INTERVAL, "the store listens", PATIENCE, || {
            Ok(TcpStream::connect(("127.0.0.1", port + 1))?)
        })?;

        let serving = pki.serving_files();
        server.args(["--etcd-servers", &endpoint, "--bind-address", "127.0.0.1"]);
        server.args(["--secure-port", &port.to_string(), "--service-cluster-ip-range", SERVICES]);
        server.args(["--service-account-issuer", "https://kubernetes.default.svc.cluster.local"]);
        server.args(["--authorization-mode", "Node,RBAC"]);
        server.args(["--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none"]);
        server.arg("--cert-dir").arg(dir.join("pki"));
        server.arg("--client-ca-file").arg(dir.join("pki/ca.crt"));
        server.arg("--tls-cert-file").arg(serving.certificate).arg("--tls-private-key-file").arg(serving.key);
        server.arg("--service-account-key-file").arg(dir.join("pki/sa.pub"));
        server.arg("--service-account-signing-key-file").arg(dir.join("pki/sa.key"));
        let (server, server_command) = (Process::start(&mut server, &dir.join("server.log"))?, server);

        let access = admin_access(&pki, port)?;
        wait_until_ready(&server, &access, runtime)?;
        Ok(Self {
            access,
            start_time: started.elapsed(),
            pki,
            port,
            newest_port: port,
            dir: dir.to_owned(),
            store_command,
            store,
            server_command,
            server,
        })
    }

    /// Starts another of Balsa's API servers on the same store. Later kubeconfigs name it.
    pub fn add_server(&mut self, runtime: &Runtime) -> Result<Process> {
        self.newest_port += 10;
        let (port, mut command) = (self.newest_port, Command::new(self.server_command.get_program()));
        command.args(self.server_command.get_args()).arg(format!("--secure-port={port}"));
        let server = Process::start(&mut command, &self.dir.join(format!("server-{port}.log")))?;
        wait_until_ready(&server, &admin_access(&self.pki, port)?, runtime).map(|()| server)
    }

    /// Writes a kubeconfig for the user `system:NAME`.
    pub fn kubeconfig(&self, name: &str, groups: &[&str]) -> Result<PathBuf> {
        let (user, kubeconfig) = (format!("system:{name}"), self.dir.join(format!("{name}.kubeconfig")));
        let credential = self.pki.issue_client(&user, groups).context("issue a certificate")?;
        self.pki.write_kubeconfig(
            &kubeconfig,
            &format!("https://127.0.0.1:{}", self.newest_port),
            &user,
            &credential,
        )?;
        Ok(kubeconfig)
    }

    /// Starts a scheduler or controller manager on this server as the user `system:NAME`, without a limit on its requests.
    pub fn start_component(&self, name: &str, mut command: Command) -> Result<Process> {
        self.connect_component(name, &mut command)?;
        Process::start(command.arg("--leader-elect=false"), &self.dir.join(format!("{name}.log")))
    }

    pub fn connect_component(&self, name: &str, command: &mut Command) -> Result<()> {
        command
            .arg("--kubeconfig")
            .arg(self.kubeconfig(name, &[])?)
            .args(["--secure-port=0", "--kube-api-qps=-1"]);
        Ok(())
    }

    /// Adds two members to Balsa's store. The API server uses them from its next start on.
    pub fn add_members(&mut self) -> Result<[Process; 2]> {
        let url = |offset: u16| format!("http://127.0.0.1:{}", self.port + offset);
        let ask = |words: &[&str]| {
            wait::poll(Duration::from_secs(1), "the members change", 10 * PATIENCE, || {
                process::output(
                    Command::new(binary("balsactl")?).args(["--endpoints", &url(1), "member"]).args(words),
                )
            })
        };
        let mut members = format!("one={}", url(2));
        let mut add = |name: &str, offset: u16| -> Result<Process> {
            let (endpoint, peer) = (url(offset), url(offset + 1));
            let added = ask(&["add", name, "--learner", "--peer-urls", &peer])?;
            members += &format!(",{name}={peer}");
            let mut store = balsa("store")?;
            member_flags(&mut store, &self.dir.join(name), [name, &endpoint, &peer], &members);
            let member = Process::start(
                store.arg("--initial-cluster-state=existing"),
                &self.dir.join(format!("{name}.log")),
            )?;
            ask(&["promote", added.split_whitespace().nth(1).context("no member id")?]).map(|_| member)
        };
        let added = [add("two", 3)?, add("three", 5)?];
        self.server_command.args(["--etcd-servers", &[3, 5].map(url).join(",")]);
        Ok(added)
    }

    /// Kills the first member, which must lead, and starts it again after `outage`.
    pub fn kill_leader(&mut self, outage: impl FnOnce() -> Result<()>) -> Result<()> {
        let metrics = process::output(Command::new("curl").args([
            "-sSf",
            "--noproxy",
            "*",
            &(self.store_url() + "/metrics"),
        ]))?;
        ensure!(metrics.contains("\netcd_server_is_leader 1"), "the first member no longer leads");
        self.store.kill_nine()?;
        outage()?;
        self.store = Process::start(&mut self.store_command, &self.dir.join("store.log"))?;
        Ok(())
    }

    /// Stops the API server for the time of `work`.
    pub fn without_server(
        &mut self,
        runtime: &Runtime,
        work: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        self.server.stop()?;
        work(self)?;
        self.server = Process::start(&mut self.server_command, &self.dir.join("server.log"))?;
        wait_until_ready(&self.server, &self.access, runtime)
    }

    pub fn store_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port + 1)
    }

    /// Returns the time from the new start until the store is healthy.
    pub fn restart_store(&mut self) -> Result<Duration> {
        self.store.stop()?;
        let (started, health) = (Instant::now(), self.store_url() + "/health");
        self.store = Process::start(&mut self.store_command, &self.dir.join("store.log"))?;
        wait::poll(POLL_INTERVAL, "the store is healthy", PATIENCE, || {
            process::output(Command::new("curl").args(["-sSf", "--noproxy", "*", &health]))
        })?;
        Ok(started.elapsed())
    }

    pub fn pids(&self) -> [u32; 2] {
        [self.store.pid(), self.server.pid()]
    }

    pub fn cpu_seconds(&self) -> f64 {
        self.pids().into_iter().map(usage::cpu_seconds).sum()
    }

    /// Of server and store together.
    pub fn memory_mib(&self, of_process: fn(u32) -> f64) -> Spread {
        std::iter::once(self.pids().into_iter().map(of_process).sum()).collect()
    }
}

fn member_flags(store: &mut Command, data: &Path, [name, endpoint, peer]: [&str; 3], members: &str) {
    store.arg("--data-dir").arg(data).args([
        "--name",
        name,
        "--initial-cluster",
        members,
        "--quota-backend-bytes=8589934592",
    ]);
    store.args(["--listen-client-urls", endpoint, "--advertise-client-urls", endpoint]);
    store.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]);
}

/// Makes certificates for localhost in `dir`/pki.
pub fn local_pki(dir: &Path) -> Result<Pki> {
    let options = PkiOptions {
        host_name: "localhost".into(),
        advertise_address: [127, 0, 0, 1].into(),
        service_address: [10, 96, 0, 1].into(),
        cluster_domain: "cluster.local".into(),
        extra_sans: Vec::new(),
    };
    Pki::ensure_with_lifetime(&dir.join("pki"), &options, DEFAULT_LIFETIME).context("make certificates")
}

pub fn admin_access(pki: &Pki, port: u16) -> Result<Access> {
    let admin = pki.issue_client("admin", &["system:masters"]).context("issue a certificate")?;
    Access::new(port, pki.ca_pem(), &admin)
}

fn wait_until_ready(server: &Process, access: &Access, runtime: &Runtime) -> Result<()> {
    let began = Instant::now();
    wait::poll(POLL_INTERVAL, "the API server is ready", 10 * PATIENCE, || {
        // Each attempt costs the server a handshake.
        std::thread::sleep(began.elapsed() / 100);
        runtime.block_on(async {
            let mut connection = Connection::open(access).await?;
            let answer = connection.ask("GET", "/readyz", "", "").await?;
            ensure!(answer.code == 200, "it answers {}", answer.code);
            Ok(())
        })
    })
    .with_context(|| server.log_tail(10))
}

/// A subcommand of the binary under test.
pub(crate) fn balsa(subcommand: &str) -> Result<Command> {
    let mut command = Command::new(binary("balsa")?);
    command.arg(subcommand);
    Ok(command)
}

/// A stock program: the given one, or one built from the module of the conformance suite.
pub fn given_or_built(given: &Option<PathBuf>, name: &str) -> Result<PathBuf> {
    if let Some(path) = given {
        return Ok(path.clone());
    }
    eprintln!("building {name} (some minutes the first time)");
    let ours = std::env::current_exe().context("find the build folder")?;
    let builds = ours.ancestors().nth(2).context("find the build folder")?;
    let package = match name {
        "etcd" => "go.etcd.io/etcd/server/v3".to_owned(),
        _ => format!("k8s.io/kubernetes/cmd/{name}"),
    };
    upstream::build(&builds.join("conformance"), &package, name).with_context(|| {
        format!("build {name}: install Go (go.dev/dl); `bench api` also takes programs by --stock and --etcd")
    })
}

/// The folder is on a disk, so that fsync has its real cost.
pub fn data_dir() -> Result<TempDir> {
    tempfile::Builder::new().prefix("balsa-bench-").tempdir_in("/var/tmp").context("make a data directory")
}
