//! The program behind `./dev fuzz`: libFuzzer on the target that `BALSA_FUZZ_TARGET` names.

#![no_main]

mod targets;

use std::sync::LazyLock;

use targets::{TARGETS, Target};

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("BALSA_FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|target| target.name == name).unwrap_or_else(|| {
        let names = Vec::from_iter(TARGETS.iter().map(|target| target.name)).join(", ");
        eprintln!("there is no fuzz target {name:?}: choose one of {names}");
        std::process::exit(2)
    })
});

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| (TARGET.check)(input));

/// Writes the target's first inputs into `corpus/`, where libFuzzer adds those that reach new code.
fn write_seeds() {
    let seeds = (TARGET.seeds)();
    std::fs::create_dir_all("corpus").expect("create corpus/");
    for (number, seed) in seeds.iter().enumerate() {
        std::fs::write(format!("corpus/seed-{number}"), seed).expect("write into corpus/");
    }
}
