//! balsactl: a command line client for etcd v3 stores, which also decodes the protobuf that a stock apiserver stores.

use std::process::ExitCode;

fn main() -> ExitCode {
    balsactl::main_with(|value| balsa_schema::protobuf::to_value(value).ok())
}
