//! The whole command line of kube-apiserver, and what becomes of it.

use balsa_proto::flags::refused::Table;
use clap::Parser;

use super::refused::KubeApiserver;
use crate::Args;

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    args: Args,
}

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
