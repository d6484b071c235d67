//! Compiles the store's own protocols in `proto/`, and turns on `src/failpoint.rs` in a build for development.

const SHARED_PROTOS: &str = "../proto/wire/proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rustc-check-cfg=cfg(failpoints)");
    println!("cargo::rerun-if-changed=proto");
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-cfg=failpoints");
    }
    let descriptors = protox::compile(["services.proto"], ["proto", SHARED_PROTOS])?;
    let builder = tonic_prost_build::configure()
        .build_transport(false)
        .extern_path(".balsa.store.v1", "::balsa_wire::store")
        .extern_path(".balsa.archive.v1", "::balsa_wire::archive");
    Ok(builder.compile_fds(descriptors)?)
}
