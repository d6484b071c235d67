//! Tests the controllers against a cluster in memory.
//!
//! `settle.rs` runs controllers until none has anything to write; `crash.rs` restarts them between their writes; `script.rs` reads
//! `testdata/*.txt`, and its header explains the commands.

mod act_test;
mod cloud;
mod crash;
mod driver_test;
mod scan_test;
mod script;
mod settle;
mod whole_test;

use std::path::PathBuf;

use balsa_controller_runtime::reconcile::driver::Controller;

/// Runs every script of `testdata/`. `UPDATE_EXPECT=1` writes what came out into the scripts, and `SCRIPT=job` runs only
/// those with that word in their name.
#[test]
fn scripts() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("testdata");
    let entries = std::fs::read_dir(&folder).expect("testdata is there");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    let only = std::env::var("SCRIPT").unwrap_or_default();
    paths.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().contains(&only)));
    assert!(!paths.is_empty(), "no scripts in {}", folder.display());
    let mut idle: Vec<_> = all_controllers().iter().map(|controller| controller.name).collect();
    let mut failed = Vec::new();
    for path in paths {
        println!("{}", path.display());
        let ran = std::panic::catch_unwind(|| {
            let (output, writers) = script::run(&std::fs::read_to_string(&path).expect("a readable script"));
            expect_test::expect_file![&path].assert_eq(&output);
            writers
        });
        match ran {
            Ok(writers) => idle.retain(|name| !writers.contains(name)),
            Err(_) => failed.push(path),
        }
    }
    assert!(failed.is_empty(), "see above for {failed:#?}");
    assert!(idle.is_empty() || !only.is_empty(), "{idle:?} write in no script: add one to testdata/");
}

fn all_controllers() -> Vec<Controller> {
    crate::registry::PRESENT
        .iter()
        .chain(crate::registry::CLOUD_ENTRIES)
        .map(|entry| entry.controller)
        .collect()
}
