//! The command lines that kubeadm 1.36 writes start both components, and every stock flag acts or is refused.

use balsa_base::flags::Table;
use balsa_controller_runtime::health::HealthConfig;
use balsa_controller_testing::pki::{TestCa, parse_flags};
use balsa_scheduler::SchedulerArgs;
use tokio_util::sync::CancellationToken;

use super::config_fields::{Field, flatten};
use super::*;

const CONTROLLER_MANAGER: &str = "--allocate-node-cidrs=true --authentication-kubeconfig=@conf \
    --authorization-kubeconfig=@conf --bind-address=127.0.0.1 --client-ca-file=@ca.crt --cluster-cidr=10.244.0.0/16 \
    --cluster-name=kubernetes --cluster-signing-cert-file=@ca.crt --cluster-signing-key-file=@ca.key \
    --controllers=*,bootstrapsigner,tokencleaner --kubeconfig=@conf --leader-elect=true \
    --requestheader-client-ca-file=@ca.crt --root-ca-file=@ca.crt --service-account-private-key-file=@ca.key \
    --service-cluster-ip-range=10.96.0.0/12 --use-service-account-credentials=true";
const SCHEDULER: &str = "--authentication-kubeconfig=@conf --authorization-kubeconfig=@conf \
    --bind-address=127.0.0.1 --kubeconfig=@conf --leader-elect=true";

/// The files of a control plane, and an apiserver's port that never answers.
struct Machine {
    ca: TestCa,
    _apiserver: std::net::TcpListener,
}

impl Machine {
    fn new() -> Self {
        let (ca, apiserver) =
            (TestCa::new("kubernetes"), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
        let server = format!("https://{}", apiserver.local_addr().unwrap());
        let kubeconfig = serde_json::json!({
            "current-context": "a",
            "contexts": [{ "name": "a", "context": { "cluster": "a", "user": "a" } }],
            "clusters": [{ "name": "a", "cluster": { "server": server, "certificate-authority": "ca.crt" } }],
            "users": [{ "name": "a", "user": { "token": "t" } }],
        });
        ca.write("conf", &kubeconfig.to_string());
        Self { ca, _apiserver: apiserver }
    }

    fn parse<A: Args>(&self, line: &str) -> Result<A, String> {
        parse_flags(&line.replace('@', &self.ca.path("")))
    }

    fn configured(&self, fields: &str, line: &str) -> Result<ManagerConfig, String> {
        let head = "apiVersion: kubecontrollermanager.config.k8s.io/v1alpha1\nkind: KubeControllerManagerConfiguration";
        self.ca.write("config", &format!("{head}\n{}", fields.replace('@', &self.ca.path(""))));
        let args: ControllersArgs = self.parse(&format!("--config=@config {line}"))?;
        args.load().map_err(|error| error.to_string())
    }

    fn controllers(&self, more: &str) -> Result<ManagerConfig, String> {
        let args: ControllersArgs = self.parse(&format!("{CONTROLLER_MANAGER} {more}"))?;
        args.load().map_err(|error| error.to_string())
    }
}

#[tokio::test]
async fn kubeadms_command_lines_start_both_components() {
    let machine = Machine::new();
    let controllers = machine.controllers("").unwrap();
    assert_eq!(
        controllers.controllers.len(),
        registry::PRESENT.len() - 4,
        "three gates are off, and selinux-warning"
    );
    assert_eq!(controllers.settings.signing.authorities.len(), 4);
    assert!(controllers.uses_service_accounts && controllers.settings.token_key.is_some());
    let scheduler = machine.parse::<SchedulerArgs>(SCHEDULER).unwrap().into_config().unwrap();
    for (client, health, port) in
        [(controllers.client, controllers.health, 10257), (scheduler.client, scheduler.health, 10259)]
    {
        let HealthConfig::On { address, flags } = health else { panic!("the port is off") };
        assert_eq!(address.port(), port);
        let any_port = HealthConfig::On { address: (address.ip(), 0).into(), flags };
        let (ready, _) = tokio::sync::oneshot::channel();
        balsa_controller_runtime::health::open(&client, any_port, ready, &CancellationToken::new())
            .await
            .unwrap();
    }
}

#[test]
fn flags_reach_the_configuration() {
    // kubeadm writes the empty values for an external CA.
    let more = "--cluster-signing-cert-file= --cluster-signing-key-file= --leader-elect-lease-duration=1m \
                --concurrent-job-syncs=9 --enable-garbage-collector=false --node-monitor-grace-period=1m30s";
    let config = Machine::new().controllers(more).unwrap();
    assert!(config.settings.signing.authorities.is_empty());
    assert_eq!(config.settings.node_monitor_grace_period.as_secs(), 90);
    assert_eq!(config.leader_election.unwrap().timing.lease_duration.as_secs(), 60);
    let workers = |name| config.controllers.iter().find(|one| one.name == name).map(|one| one.workers);
    assert_eq!((workers("job-controller"), workers("garbage-collector-controller")), (Some(9), None));
}

#[test]
fn mistakes_are_named_together() {
    let machine = Machine::new();
    for (more, expected) in [
        (
            "--controllers=rout --cloud-provider=aws --kube-api-qps=5 --nosuch",
            &["known controllers", "=aws", "FlowSchema", "nosuch"][..],
        ),
        ("--leader-elect-renew-deadline=20s", &["two replicas"]),
        ("--leader-elect-retry-period=0", &["100ms"]),
        ("--cluster-signing-key-file=@ca.crt", &["no private key"]),
        ("--cluster-signing-kubelet-client-key-file=@ca.key", &["not both"]),
        ("--service-account-private-key-file=@ca.crt", &["private key"]),
    ] {
        let error = machine.controllers(more).err().expect(more);
        assert!(expected.iter().all(|part| error.contains(part)), "{more}: {error}");
    }
}

#[test]
fn every_stock_flag_acts_or_is_refused_with_a_reason() {
    let command = ControllersArgs::augment_args(clap::Command::new("balsa"));
    let known: Vec<_> =
        command.get_arguments().filter_map(clap::Arg::get_long_and_visible_aliases).flatten().collect();
    let unknown: Vec<_> =
        include_str!("stock-flags.txt").lines().filter(|flag| !known.contains(flag)).collect();
    assert!(unknown.is_empty(), "{unknown:?}");
    let refusals = KubeControllerManager::REFUSALS.iter().copied().flatten();
    let line: Vec<_> = refusals.clone().map(|refusal| format!("--{}=surprise", refusal.flag)).collect();
    let error = parse_flags::<ControllersArgs>(&line.join(" ")).unwrap_err();
    assert_eq!(error.matches("is not supported").count(), refusals.count(), "{error}");
}

#[test]
fn stocks_configz_loads_and_has_the_fields_of_the_table() {
    let (machine, text) = (Machine::new(), include_str!("stock-configz.json"));
    machine.ca.write("configz", text);
    let config = machine.controllers("--config=@configz").unwrap();
    assert_eq!(config.settings.node_monitor_grace_period.as_secs(), 50);
    let document: serde_json::Value = serde_json::from_str(text).unwrap();
    let stock = flatten("", document["kubecontrollermanager.config.k8s.io"].as_object().unwrap());
    let command = ControllersArgs::augment_args(clap::Command::new("balsa"));
    for Field { path, flag, .. } in Field::all() {
        assert!(stock.iter().any(|(known, _)| known == path), "{path}");
        assert!(flag.is_empty() || command.get_arguments().any(|arg| arg.get_long() == Some(flag)), "{flag}");
    }
    // The command line is spelled out again as `--flag=value`.
    assert!(command.get_arguments().all(|arg| arg.get_long().is_some() && arg.get_action().takes_values()));
}

#[test]
fn fields_act_in_either_case_and_flags_win() {
    let fields = "
generic: { clientConnection: { kubeconfig: '@conf' }, controllers: [job, svm], leaderElection: { leaseDuration: 1m } }
JobController: { ConcurrentJobSyncs: 9 }
kubeCloudShared: { clusterName: file, allocateNodeCIDRs: true, clusterCIDR: 'fd00::/64' }
nodeIPAMController: { serviceCIDR: 10.96.0.0/12, secondaryServiceCIDR: 'fd01::/112', nodeCIDRMaskSize: 80 }
legacySATokenCleaner: { cleanUpPeriod: 1h }";
    let machine = Machine::new();
    let ManagerConfig { settings, controllers, cluster_name, .. } = machine.configured(fields, "").unwrap();
    assert_eq!((controllers.len(), controllers[0].workers, &*cluster_name), (2, 9, "file"));
    assert_eq!((settings.service_cidrs.len(), settings.node_cidr_mask_size_ipv6), (2, 80));
    assert_eq!(settings.legacy_token_clean_up_period.as_secs(), 3600);
    let line = "--cluster-name=kubernetes --leader-elect-renew-deadline=30s --service-cluster-ip-range=10.0.0.0/16 \
                --feature-gates=StorageVersionMigrator=false --use-service-account-credentials -v 2";
    let config = machine.configured(fields, line).unwrap();
    assert_eq!((config.controllers.len(), &*config.cluster_name), (1, "kubernetes"));
    assert!(config.settings.service_cidrs.len() == 1 && config.uses_service_accounts);
    assert_eq!(config.leader_election.unwrap().timing.renew_deadline.as_secs(), 30);
}

#[test]
fn wrong_fields_are_named_together() {
    let machine = Machine::new();
    for (fields, expected) in [
        (
            "Generic: { ClientConnection: { qps: 5 }, Prot: 1, Port: many }",
            &[
                "Generic.ClientConnection.qps",
                "FlowSchema",
                "Generic.Prot: there is no",
                "Generic.Port: invalid",
            ][..],
        ),
        ("NodeLifecycleController: { PodEvictionTimeout: 1m }", &["tolerationSeconds"]),
        ("Generic: { Port: 1, port: 2 }", &["twice"]),
        ("Generic: { LeaderElection: { renewDeadline: 1m } }", &["two replicas"]),
        ("[", &["YAML"]),
    ] {
        let error = machine.configured(fields, "--kubeconfig=@conf").err().expect(fields);
        assert!(expected.iter().all(|part| error.contains(part)), "{fields}: {error}");
    }
    assert!(machine.controllers("--config=@conf").err().unwrap().contains("apiVersion must be"));
}
