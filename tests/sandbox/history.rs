//! The history subcommands, with kubectl and the real controllers. Each script of `history/` runs in its own sandbox.

use std::fs;

use anyhow::Result;

use crate::user::User;

fn run(script: &str, flags: &str) -> Result<()> {
    let user = User::new()?;
    fs::write(
        user.path("script"),
        [include_str!("../assertions.sh"), include_str!("history/prelude.sh"), script].concat(),
    )?;
    user.run(&format!("balsa sandbox {flags} -- bash script")).map(drop)
}

#[test]
fn versions_outlive_compaction_and_can_be_brought_back() -> Result<()> {
    run(include_str!("history/versions.sh"), "--apiserver-arg etcd-compaction-interval=1s")
}

#[test]
fn the_past_needs_both_rights() -> Result<()> {
    run(include_str!("history/rights.sh"), "--controllers namespace")
}

#[test]
fn each_page_and_command_needs_exactly_its_rights() -> Result<()> {
    try_narrow_rights("get list watch create update patch delete patch/scale")
}

#[test]
fn the_right_to_get_opens_only_its_pages_and_commands() -> Result<()> {
    try_narrow_rights("get")
}

fn try_narrow_rights(rights: &str) -> Result<()> {
    run(&format!("RIGHTS='{rights}'\n{}", include_str!("history/narrow_rights.sh")), "")
}

#[test]
fn why_names_the_first_cause() -> Result<()> {
    run(include_str!("history/why.sh"), "--controllers '*,-node-lifecycle-controller'")
}

#[test]
fn why_follows_cron_jobs_and_autoscalers() -> Result<()> {
    run(include_str!("history/timers.sh"), "--controllers '*'")
}

#[test]
fn why_ends_at_a_dead_node() -> Result<()> {
    run(include_str!("history/dead_node.sh"), "--controllers serviceaccount")
}
