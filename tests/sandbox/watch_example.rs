//! Runs `examples/watch.rs` with the commands of docs/reference/watch-api.md.

use anyhow::{Context, Result};

use crate::user::User;

#[test]
fn the_example_client_follows_changes_and_is_refused_without_rights() -> Result<()> {
    let user = User::new()?;
    let example =
        std::env::current_exe()?.ancestors().nth(2).context("cargo's folder")?.join("examples/watch");
    user.install("tools/watch", &example).context("run `cargo build --example watch` first")?;
    let page = include_str!("../../docs/reference/watch-api.md");
    let commands = page
        .split("```sh\n")
        .nth(1)
        .and_then(|rest| rest.split("cargo run").next())
        .context("the page's commands")?;
    std::fs::write(
        user.path("script"),
        [include_str!("../assertions.sh"), commands, include_str!("watch_example.sh")].concat(),
    )?;
    user.run("balsa sandbox -- bash script").map(drop)
}
