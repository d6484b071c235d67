//! Flags and `machine.json` together: what is remembered, what is refused, and what reaches the parts.

use std::path::Path;

use anyhow::Result;
use clap::{Args as _, FromArgMatches};

use super::lock::DataDirLock;
use super::part::Part;
use super::settings::Settings;
use super::{Args, flags};

fn resolve(folder: &Path, line: &str) -> Result<Settings> {
    let line = format!("up --node-ip 10.0.0.1 --data-dir {} {line}", folder.display());
    let matches =
        Args::augment_args(clap::Command::new("up")).try_get_matches_from(line.split_whitespace())?;
    let settings = Settings::resolve(Args::from_arg_matches(&matches)?)?;
    flags::check(&settings)?;
    Ok(settings)
}

#[test]
fn a_second_start() {
    let folder = tempfile::tempdir().unwrap();
    let first =
        resolve(folder.path(), "--node-name m1 --service-cidr 10.32.0.0/12 --secure-port 7443").unwrap();
    first.state.save(&first.layout).unwrap();
    for (line, expected) in [
        ("", "--secure-port=7443"),
        ("", "--hostname-override=m1"),
        ("", "--listen-peer-urls=https://127.0.0.1:2380"),
        ("--service-cidr 10.32.0.0/12", "--cluster-dns=10.32.0.10"),
        (
            "--etcd-servers https://e:1 --etcd-cafile /ca",
            "--etcd-servers=https://e:1 --etcd-cafile=/ca --secure-port",
        ),
        ("--service-cidr 10.96.0.0/16", "was made with --service-cidr 10.32.0.0/12"),
        ("--node-name m2", "belongs to the node m1, not to m2"),
        ("--load-balancer-range 10.33.0.0/24", "the cluster uses 10.32.0.0/12"),
        ("--etcd-cafile /ca", "is for the store of --etcd-servers"),
        ("--external-store", "needs a store on other machines"),
        ("--only cloud-controllers", "they need --load-balancer-range"),
        ("--ingress=false --only ingress", "it runs on control planes with --ingress=true"),
        ("--secure-port 8443 --ingress-arg reserved-ports=1", ",8443,"),
        ("--store-arg no-such=1", "--store-arg: unexpected argument '--no-such'"),
    ] {
        let said = match resolve(folder.path(), line) {
            Ok(settings) => Part::ALL.map(|part| flags::words(&settings, part)).concat().join(" "),
            Err(error) => error.to_string(),
        };
        assert!(said.contains(expected), "{line}: {said}");
    }
}

#[test]
fn a_given_flag_replaces_the_composed_one() {
    let folder = tempfile::tempdir().unwrap();
    for line in ["--apiserver-arg authorization-mode=RBAC", "--apiserver-arg --authorization-mode=RBAC"] {
        let mut words = flags::words(&resolve(folder.path(), line).unwrap(), Part::Apiserver);
        words.retain(|word| word.contains("authorization-mode"));
        assert_eq!(words, ["--authorization-mode=RBAC"]);
    }
}

#[test]
fn each_part_runs_once() {
    let (whole, store, keeper): (&[Part], &[Part], &[Part]) = (&[], &[Part::Store], &[Part::Keeper]);
    for (first, second, may_run) in
        [(store, keeper, true), (store, store, false), (store, whole, false), (whole, store, false)]
    {
        let folder = tempfile::tempdir().unwrap();
        let layout = resolve(folder.path(), "").unwrap().layout;
        let _first = DataDirLock::acquire(&layout, first).unwrap();
        assert_eq!(DataDirLock::acquire(&layout, second).is_ok(), may_run, "{second:?} beside {first:?}");
    }
}
