//! Simulated nodes, in a sandbox and added to one.

use anyhow::Result;

use crate::user::User;

fn run(script: &str, nodes: u32) -> Result<()> {
    let user = User::new()?;
    std::fs::write(user.path("script"), [include_str!("../assertions.sh"), script].concat())?;
    user.run(&format!("balsa sandbox --nodes {nodes} -- bash script")).map(drop)
}

#[test]
fn workloads_roll_out_complete_and_have_metrics() -> Result<()> {
    run(include_str!("nodes/workloads.sh"), 3)
}

#[test]
fn added_nodes_are_tainted_taken_over_and_deleted() -> Result<()> {
    run(include_str!("nodes/added.sh"), 1)
}
