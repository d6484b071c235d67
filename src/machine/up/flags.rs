//! The command line of each part, as it would be on a machine of its own, read by that part's own parser.

use std::fmt::Display;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_apiserver::pki;
use balsa_controller_runtime::election::LeaderElection;
use balsa_controllers::ControllersArgs;
use balsa_controllers::args::cloud::CloudArgs;
use balsa_controllers::manager::ManagerConfig;
use balsa_nodeagent::config::NodeConfig;
use balsa_scheduler::{SchedulerArgs, SchedulerConfig};
use balsa_store::config::parse_urls;
use clap::{Args, FromArgMatches};

use crate::cluster::machines::leaves::{CLOUD_COMPONENT, INGRESS};
use crate::cluster::machines::{Role, StoreClient};
use crate::cluster::monitoring::STORE_METRICS_PORT;
use crate::cluster::settings::Settings;
use crate::components::node;
use crate::host::part::Part;
use crate::host::process::is_same_file;

/// This many machines can join at once, and a join that was given up does not block the next.
const MAX_LEARNERS: u8 = 8;

pub fn store(settings: &Settings) -> Result<balsa_store::config::Settings> {
    let mut line = Line::of(settings, Part::Store);
    // These are not printed, because a stock etcd refuses them.
    if !settings.args.overrides(Part::Store, "initial-advertise-peer-urls") {
        line.flag("advertise-peer-urls", settings.store_place().peer_url());
    }
    line.flag("max-learners", MAX_LEARNERS);
    if !settings.args.overrides(Part::Store, "auto-repair") {
        line.flag("auto-repair", true);
    }
    let mut store = store_flags(line)?.into_settings().context("settings of the store")?;
    // The view has only client URLs. Machines rarely differ in their ports, and a wrong guess gets no answer.
    let hosts = settings.state.view.store_endpoints.iter().filter_map(|url| url.rsplit_once(':'));
    let urls: Vec<_> =
        hosts.map(|(host, _)| format!("{host}:{}", settings.state.place.store_peer_port)).collect();
    store.known_peers = parse_urls("peer-urls", &urls.join(",")).unwrap_or_default();
    store.forgets_peers = false;
    Ok(store)
}

fn store_flags(line: Line<'_>) -> Result<balsa_store::args::Flags> {
    refuse_other_store_dir(line.settings)?;
    let flags: balsa_store::args::Flags = line.parse()?;
    ensure!(
        flags.discovery.endpoints.is_none() && flags.discovery.token.is_none(),
        "--store-arg: only balsa store has discovery; add machines with balsa join"
    );
    Ok(flags)
}

/// The next start would miss the data, unless the operator manages the membership too.
fn refuse_other_store_dir(settings: &Settings) -> Result<()> {
    let Some(given) = settings.extra_value(Part::Store, "data-dir") else { return Ok(()) };
    let usual = settings.layout.store_dir();
    ensure!(
        Path::new(&given) == usual
            || is_same_file(Path::new(&given), &usual)
            || settings.args.overrides(Part::Store, "initial-cluster"),
        "--store-arg: data-dir cannot be changed, because a restart, a restore and an upgrade look in {}. \
         Mount the store's disk there, and move any data of {given} into it",
        usual.display()
    );
    Ok(())
}

pub fn apiserver(settings: &Settings) -> Result<balsa_apiserver::Config> {
    Line::of(settings, Part::Apiserver)
        .parse::<balsa_apiserver::Args>()?
        .load_direct()
        .context("settings of the apiserver")
}

pub fn controllers(settings: &Settings) -> Result<ManagerConfig> {
    let cluster = &settings.state.cluster;
    let mut line = Line::of(settings, Part::Controllers);
    // This is not printed, because kube-controller-manager refuses it.
    line.flag("node-load-balancer", cluster.node_load_balancer && cluster.load_balancer_ranges.is_empty());
    let mut config = line.parse::<ControllersArgs>()?.load().context("settings of the controllers")?;
    keep_identity(settings, config.leader_election.as_mut());
    Ok(config)
}

pub fn cloud_controllers(settings: &Settings) -> Result<ManagerConfig> {
    let args = Line::of(settings, Part::Cloud).parse::<CloudArgs>()?;
    let mut config = args.load().context("settings of the cloud controllers")?;
    keep_identity(settings, config.leader_election.as_mut());
    Ok(config)
}

pub fn scheduler(settings: &Settings) -> Result<SchedulerConfig> {
    let args = Line::of(settings, Part::Scheduler).parse::<SchedulerArgs>()?;
    let mut config = args.into_config().context("settings of the scheduler")?;
    keep_identity(settings, config.leader_election.as_mut());
    Ok(config)
}

pub fn nodeagent(settings: &Settings) -> Result<NodeConfig> {
    let args = Line::of(settings, Part::NodeAgent).parse()?;
    Ok(node::config(args).context("settings of the node agent")?.with_graceful_shutdown())
}

pub fn ingress(settings: &Settings) -> Result<balsa_ingress::Args> {
    Line::of(settings, Part::Ingress).parse()
}

pub fn words(settings: &Settings, part: Part) -> Vec<String> {
    Line::of(settings, part).words
}

/// Finds a wrong `--PART-arg` before anything is changed.
pub fn check(settings: &Settings, part: Part) -> Result<()> {
    if settings.args.flags_for(part).is_empty() || !settings.runs(part) {
        return Ok(());
    }
    let line = Line::of(settings, part);
    match part {
        Part::Store => store_flags(line).map(drop),
        Part::Apiserver => line.parse::<balsa_apiserver::Args>().map(drop),
        Part::Controllers => line.parse::<ControllersArgs>().map(drop),
        Part::Cloud => line.parse::<CloudArgs>().map(drop),
        Part::Scheduler => line.parse::<SchedulerArgs>().map(drop),
        Part::Ingress => line.parse::<balsa_ingress::Args>().map(drop),
        Part::NodeAgent => line.parse::<node::Args>().map(drop),
        Part::Keeper => Ok(()),
    }
}

pub fn parse<A: Args + FromArgMatches>(part: Part, words: Vec<String>) -> Result<A> {
    let mut command =
        A::augment_args(clap::Command::new("balsa").no_binary_name(true).args_override_self(true));
    let parsed = command.try_get_matches_from_mut(words).and_then(|matches| {
        balsa_base::zpages::record(&part.to_string(), &command, &matches);
        A::from_arg_matches(&matches)
    });
    parsed.map_err(|error| {
        let text = error.to_string();
        let cause = text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ").trim();
        anyhow!("--{part}-arg: {cause}; see balsa {part} --help")
    })
}

/// A restarted part takes its lease back at once. The lock of the data directory keeps the identity unique.
fn keep_identity(settings: &Settings, election: Option<&mut LeaderElection>) {
    if let Some(election) = election {
        election.identity = settings.state.identity.lease_holder();
    }
}

/// A command line in the making.
struct Line<'a> {
    settings: &'a Settings,
    part: Part,
    words: Vec<String>,
}

impl<'a> Line<'a> {
    fn of(settings: &'a Settings, part: Part) -> Self {
        let mut line = Self { settings, part, words: Vec::new() };
        match part {
            Part::Store => line.store(),
            Part::Apiserver => line.apiserver(),
            Part::Controllers => line.controllers(),
            Part::Cloud => line.cloud_controllers(),
            Part::Scheduler => line.component("kube-scheduler"),
            Part::Ingress => line.ingress(),
            Part::NodeAgent => line.nodeagent(),
            Part::Keeper => {}
        }
        line.words.extend(settings.extra_flags(part).iter().map(|flag| format!("--{flag}")));
        line
    }

    fn store(&mut self) {
        let Settings { layout, state, .. } = self.settings;
        let place = self.settings.store_place();
        let mut listeners = vec![place.on_loopback().store_url(), place.store_url()];
        listeners.dedup();
        self.flag("name", &state.identity.name);
        self.flag("data-dir", layout.store_dir().display());
        self.flag("listen-client-urls", listeners.join(","));
        self.flag("advertise-client-urls", place.store_url());
        self.flag("listen-peer-urls", place.peer_url());
        self.flag("initial-advertise-peer-urls", place.peer_url());
        self.flag("initial-cluster", format!("{}={}", state.identity.name, place.peer_url()));
        self.optional("initial-cluster-state", state.token_id.as_ref().map(|_| "existing"));
        self.optional("witness", (state.identity.role == Role::Witness).then_some(true));
        let metrics = SocketAddr::new(state.place.address, STORE_METRICS_PORT);
        self.optional(
            "listen-metrics-urls",
            state.cluster.exposes_metrics.then(|| format!("http://{metrics}")),
        );
        self.files(pki::Part::Store);
        self.flag("client-cert-auth", true);
        self.flag("peer-client-cert-auth", true);
    }

    fn apiserver(&mut self) {
        let Settings { layout, state, .. } = self.settings;
        let StoreClient { endpoints, files } = StoreClient::new(layout, state);
        self.flag("etcd-servers", endpoints.join(","));
        for (name, file) in
            [("etcd-cafile", files.ca), ("etcd-certfile", files.certificate), ("etcd-keyfile", files.key)]
        {
            self.optional(name, file.as_ref().map(|file| file.display()));
        }
        self.flag("secure-port", state.place.secure_port);
        self.flag(
            "advertise-address",
            state.place.addresses().led_by(state.cluster.service_range.primary).primary,
        );
        self.optional("bind-address", state.place.addresses().has_v6().then_some("::"));
        self.flag("cert-dir", layout.pki_dir().display());
        self.files(pki::Part::Apiserver);
        // The server refuses both together.
        if !self.settings.args.overrides(Part::Apiserver, "authorization-config") {
            self.flag("authorization-mode", "Node,RBAC");
        }
        self.flag("enable-bootstrap-token-auth", true);
        // These are our defaults; a stock server has others.
        self.flag("service-account-issuer", "https://kubernetes.default.svc.cluster.local");
        self.flag("enable-admission-plugins", "NodeRestriction");
        self.flag("allow-privileged", true);
        self.flag("kubelet-preferred-address-types", "InternalIP,ExternalIP,Hostname");
        self.flag("service-cluster-ip-range", state.cluster.service_range);
        self.optional("feature-gates", state.cluster.feature_gates.as_ref());
        self.optional("runtime-config", state.cluster.runtime_config.as_ref());
    }

    fn controllers(&mut self) {
        self.component("kube-controller-manager");
        self.flag("controllers", "*,bootstrapsigner,tokencleaner");
        self.flag("allocate-node-cidrs", true);
        self.flag("cluster-cidr", self.settings.state.cluster.pod_range);
        self.flag("use-service-account-credentials", true);
        self.files(pki::Part::Controllers);
    }

    fn cloud_controllers(&mut self) {
        let cluster = &self.settings.state.cluster;
        self.component(CLOUD_COMPONENT);
        self.flag("use-service-account-credentials", true);
        self.optional("cluster-cidr", cluster.pod_range.iter().find(|range| range.addr().is_ipv4()));
        for range in &cluster.load_balancer_ranges {
            self.flag("load-balancer-range", range);
        }
    }

    fn ingress(&mut self) {
        let Settings { layout, state, .. } = self.settings;
        self.flag("kubeconfig", layout.component_kubeconfig(INGRESS).display());
        self.flag("name", &state.identity.name);
        self.flag("publish-address", state.place.addresses());
        self.flag("cluster-domain", &state.cluster.domain);
        // `--ingress-arg` adds to these, and cannot replace them.
        self.words.push(format!("--reserved-ports={}", super::preflight::own_ports(self.settings).join(",")));
    }

    /// The flags that controllers and scheduler share. One kubeconfig also serves to review the clients of their port.
    fn component(&mut self, component: &str) {
        let Settings { layout, state, .. } = self.settings;
        for name in ["kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig"] {
            self.flag(name, layout.component_kubeconfig(component).display());
        }
        if state.cluster.exposes_metrics {
            self.flag("bind-address", if state.place.addresses().has_v6() { "::" } else { "0.0.0.0" });
            // The node's certificate names this machine's address.
            self.flag("tls-cert-file", layout.certificate("kubelet").display());
            self.flag("tls-private-key-file", layout.key("kubelet").display());
        } else {
            self.flag("bind-address", Ipv4Addr::LOCALHOST);
        }
        self.flag("leader-elect", true);
        self.optional("feature-gates", state.cluster.feature_gates.as_ref());
    }

    fn nodeagent(&mut self) {
        let Settings { layout, state, args } = self.settings;
        self.flag("kubeconfig", layout.component_kubeconfig("kubelet").display());
        self.flag("hostname-override", &state.identity.name);
        self.flag("node-ip", state.place.addresses().led_by(state.cluster.pod_range.primary));
        self.optional("cloud-provider", state.cluster.has_cloud.then_some("external"));
        self.flag("root-dir", layout.node_dir().display());
        self.optional(
            "pod-network",
            Some(state.cluster.pod_network).filter(|mode| *mode != Default::default()),
        );
        self.flag("pod-manifest-path", layout.manifests_dir().display());
        self.optional("container-runtime-endpoint", self.settings.runtime_socket());
        self.optional("allowed-unsafe-sysctls", args.allowed_unsafe_sysctls.as_ref());
        self.optional("feature-gates", state.cluster.feature_gates.as_ref());
        self.flag("cluster-dns", state.cluster.dns_address());
        self.flag("cluster-domain", &state.cluster.domain);
        self.flag("cluster-cidr", state.cluster.pod_range);
        // Stock's tenth of a disk can be hundreds of gigabytes on a machine that has other work, too.
        self.flag("eviction-hard", "memory.available<100Mi,nodefs.available<1Gi,nodefs.inodesFree<5%");
        self.files(pki::Part::Nodeagent);
    }

    /// Adds the flag, unless `--PART-arg` sets it.
    fn flag(&mut self, name: &str, value: impl Display) {
        if !self.settings.args.overrides(self.part, name) {
            self.words.push(format!("--{name}={value}"));
        }
    }

    fn optional(&mut self, name: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.flag(name, value);
        }
    }

    /// The certificates and keys that `part` reads.
    fn files(&mut self, part: pki::Part) {
        for (name, file) in part.flags(&self.settings.layout.pki_dir()) {
            self.flag(name, file);
        }
    }

    fn parse<A: Args + FromArgMatches>(self) -> Result<A> {
        parse(self.part, self.words)
    }
}
