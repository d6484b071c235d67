//! End to end, against the real binaries: kubectl, etcdctl, containerd, a stock etcd, kube-rs.
//!
//! One cluster (`balsa up` on a host of its own) serves most trials, which run in order: each leaves the cluster as it
//! found it. Needs root and the packages that `./dev test` installs. Run one by name: `cargo test --test e2e -- NAME`.

mod batch;
mod clients;
mod config;
mod crash;
mod debug_pages;
mod dev_up;
mod devices;
mod dns;
mod down;
mod faults;
mod flood;
mod getting_started;
mod hello;
mod history;
mod ingress;
mod kube_rs;
mod kubectl;
mod lifecycle;
mod limits;
mod load_balancer;
#[path = "../../store/tests/store/harness/loopback.rs"]
mod loopback;
mod node_process;
mod openssl_certs;
mod output;
mod package;
mod pod_bounds;
mod pod_certificates;
mod pods;
mod policy;
mod probes;
mod proxy;
mod resources;
mod security;
mod services;
mod static_pods;
mod stock_etcd;
mod store;
mod streams;
mod unfit;
mod usage;
mod verbs;
mod volumes;
mod websockets;
mod workloads;

use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use balsa_lab::Cluster;
use libtest_mimic::{Arguments, Failed, Trial};

/// Started by the first trial that wants it, shared by the rest, stopped at the end.
#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Option<Cluster>>>);

impl Shared {
    fn trial(&self, name: &str, run: impl FnOnce(&mut Cluster) -> Result<()> + Send + 'static) -> Trial {
        let shared = self.clone();
        Trial::test(name, move || {
            // A trial that panicked before leaves a cluster that later trials may still judge.
            let mut slot = shared.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
            let cluster = match slot.as_mut() {
                Some(cluster) => cluster,
                None => slot.insert(Cluster::start(&[]).map_err(failed)?),
            };
            run(cluster).map_err(|error| {
                Failed::from(format!(
                    "{error:#}\n--- balsa's last lines:\n{}",
                    cluster.process().log_tail(40)
                ))
            })
        })
    }
}

fn trial(name: &str, run: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(name, move || run().map_err(failed))
}

fn failed(error: anyhow::Error) -> Failed {
    Failed::from(format!("{error:#}"))
}

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Trials share one cluster and one machine of two cores.
    arguments.test_threads = Some(1);
    let shared = Shared::default();
    let trials = vec![
        shared.trial("hello_runs_and_answers", hello::runs_and_answers),
        shared.trial("ingresses_and_gateways_route", ingress::ingresses_and_gateways_route),
        shared.trial("services_share_the_nodes_address", load_balancer::services_share_the_nodes_address),
        shared.trial("kubectl_verbs", verbs::kubectl_verbs),
        shared.trial("killed_container_restarts_with_back_off", lifecycle::killed_container_restarts),
        shared.trial("deleted_pod_is_replaced", lifecycle::deleted_pod_is_replaced),
        shared.trial("deleted_deployment_takes_what_it_owned", lifecycle::deleted_deployment_takes_all),
        shared.trial("deleted_namespace_empties_and_goes", lifecycle::deleted_namespace_goes),
        shared.trial("daemons_run_and_roll", workloads::daemons_run_and_roll),
        shared.trial("jobs_run_to_their_end", batch::jobs_run_to_their_end),
        shared.trial("stateful_sets_keep_names", batch::stateful_sets_keep_names),
        shared.trial("node_claims_keep_their_data", volumes::claims_keep_their_data),
        shared.trial("node_projects_certificates", pod_certificates::are_projected),
        shared.trial("node_refuses_pods_that_do_not_fit", resources::pods_that_do_not_fit_are_refused),
        shared.trial("node_resizes_containers_in_place", resources::containers_are_resized_in_place),
        shared.trial("node_pods_harm_only_themselves", pod_bounds::pods_harm_only_themselves),
        shared
            .trial("the_largest_numbers_overflow_nothing", pod_bounds::the_largest_numbers_overflow_nothing),
        shared.trial("components_are_healthy", workloads::components_are_healthy),
        shared.trial("one_of_two_controllers_leads", workloads::one_of_two_controllers_leads),
        shared.trial("containers_get_what_their_pods_say", pods::containers_get_what_their_pods_say),
        shared.trial("node_restarts_all_containers_by_rule", pods::rules_restart_all_containers),
        shared.trial("node_shows_pods_to_monitoring", usage::monitoring_sees_pods),
        shared.trial("logs_outlive_their_pods", history::logs_outlive_their_pods),
        shared.trial("console_works_in_a_browser", history::console_works_in_a_browser),
        shared.trial("components_describe_themselves", debug_pages::components_describe_themselves),
        shared.trial("probes_and_hooks_decide", probes::probes_and_hooks_decide),
        shared.trial("policies_are_enforced", policy::policies_are_enforced),
        shared.trial("streams_reach_containers", streams::streams_reach_containers),
        shared.trial("services_of_every_kind", services::services_of_every_kind),
        shared.trial(
            "services_follow_the_zone_and_outlive_a_flush",
            proxy::services_follow_the_zone_and_outlive_a_flush,
        ),
        shared.trial("manifests_become_pods", static_pods::manifests_become_pods),
        shared.trial("refused_clients_change_nothing", security::refused_clients),
        shared.trial("malformed_requests_get_stock_answers", security::malformed_requests),
        shared.trial("kube_rs_lists_watches_patches_applies", kube_rs::works),
        shared.trial("etcdctl_reads_the_registry", store::etcdctl_reads_the_registry),
        shared.trial("floods_on_every_port_stop_nobody", flood::floods_stop_nobody),
        shared.trial("node_agent_fails_alone", node_process::the_agent_fails_alone),
        shared.trial("second_start_is_told", unfit::second_start_is_told),
        shared.trial("node_faults_leak_nothing", faults::faults_leak_nothing),
        shared.trial("kill_nine_under_load_loses_nothing", crash::kill_nine_under_load),
        shared.trial("down_leaves_nothing_in_the_kernel", down::down_leaves_nothing_in_the_kernel),
        trial("getting_started_commands_run", getting_started::commands_run),
        trial("dev_up_starts_a_node_and_its_examples_run", dev_up::examples_run),
        trial("dns_runs_beside_other_name_servers", dns::runs_beside_other_name_servers),
        trial("unfit_hosts_are_told", unfit::unfit_hosts_are_told),
        trial("kubeadms_file_starts_and_acts", config::kubeadms_file_starts_and_acts),
        trial("node_limits_hold_and_a_full_disk_passes", limits::hold_and_a_full_disk_passes),
        trial("exclusive_cpus_leave_the_shared_pool", devices::exclusive_cpus_leave_the_shared_pool),
        trial("packages_install_and_run", package::packages_install_and_run),
        trial("the_tarball_runs", package::the_tarball_runs),
        trial("certificates_of_openssl_work_on_every_port", openssl_certs::work_on_every_port),
        trial("etcdctl_against_one_member", || store::etcdctl_against(1)),
        trial("etcdctl_against_three_members", || store::etcdctl_against(3)),
        trial("killing_one_of_three_loses_nothing", store::killing_one_of_three),
        trial("apiserver_on_a_stock_etcd", stock_etcd::apiserver_on_stock_etcd),
    ];
    let conclusion = libtest_mimic::run(&arguments, trials);
    // Stops the cluster before the process goes.
    drop(shared);
    conclusion.exit_code()
}
