//! The whole command line of kube-apiserver, and what becomes of it.

use balsa_base::flags::refused::Table;
use clap::{CommandFactory, Parser};

use super::refused::KubeApiserver;
use crate::without_store::Cli;

#[test]
fn refused_flags_say_why_and_take_what_happens_anyway() {
    for refusal in KubeApiserver::REFUSALS.iter().copied().flatten() {
        let parse = |value: &str| Cli::try_parse_from(["apiserver", &format!("--{}={value}", refusal.flag)]);
        let error = parse("surprise").map(|cli| cli.args).expect_err(refusal.flag).to_string();
        assert!(error.contains(refusal.why), "{error}");
        for value in refusal.taken {
            assert!(parse(value).is_ok(), "--{}={value}", refusal.flag);
        }
    }
}

#[test]
fn the_command_line_of_kubeadm_is_accepted() {
    let words = include_str!("../../testdata/kubeadm-flags.txt").lines();
    let cli = Cli::try_parse_from(["apiserver"].into_iter().chain(words)).unwrap();
    assert!(cli.args.allow_privileged);
}

#[test]
fn every_flag_of_stock_acts_or_is_refused() {
    let command = Cli::command();
    let is_known = |name: &&str| {
        command.get_arguments().any(|arg| {
            arg.get_long() == Some(name) || arg.get_all_aliases().unwrap_or_default().contains(name)
        })
    };
    let stock = include_str!("../../testdata/stock-flags.txt").lines();
    assert_eq!(stock.filter(|name| !is_known(name)).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn values_that_cannot_work_are_refused() {
    for (flag, why) in [
        ("--runtime-config=apps/v1=false", "always served"),
        ("--runtime-config=api/all=false", "always served"),
        ("--runtime-config=api/beta=maybe", "true or false"),
        ("--runtime-config=coordination.k8s.io/v1beta1", "can be switched on: certificates"),
        ("--request-timeout=0s", "longer than 0"),
        ("--min-request-timeout=0", "is not in 1.."),
        ("--etcd-compaction-interval=1ms", "0, or at least 1s"),
        ("--event-ttl=99999999h", "at most a hundred years"),
        ("--service-account-max-token-expiration=10m", "between 1 hour"),
        ("--service-account-jwks-uri=http://keys.test", "https://"),
        ("--endpoint-reconciler-type=master-count", "lease, none"),
    ] {
        let error = Cli::try_parse_from(["apiserver", flag]).map(|cli| cli.args).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}
