//! balsactl: a command line client for etcd v3 stores.

fn main() -> std::process::ExitCode {
    balsa_store::ctl::main()
}
