//! The program behind `./dev fuzz`: libFuzzer on the target that `BALSA_FUZZ_TARGET` names.
//!
//! The parsers are compiled into this crate from their source files. Only this crate then needs coverage counters, the
//! libraries of the usual build are reused, and private parsers stay private.

#![no_main]

#[expect(dead_code, unused_imports, clippy::all, reason = "linted in its own crate, which uses all of it")]
mod parsers;
mod targets;

use std::sync::LazyLock;

// The included files name these by `crate::`.
use parsers::{cel::go_regex, go_base64};
use targets::{TARGETS, Target};

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("BALSA_FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|target| target.name == name).unwrap_or_else(|| {
        let names = TARGETS.each_ref().map(|target| target.name).join(", ");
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
