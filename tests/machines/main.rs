//! Clusters of several machines, made and kept with the lines that an operator types.
//!
//! The tests need root, the packages that `./dev test` installs, and the program `lab`. `BALSA_TIMED=1` also asserts
//! durations, which needs a quiet machine. `BALSA_KEEP=1` keeps the machines' logs and data.

mod addons;
mod address;
mod backup;
mod binary;
mod built_ins;
mod certs;
mod chaos;
mod check;
mod distance;
mod dual_stack;
mod external_etcd;
mod growth;
mod haproxy;
mod harness;
mod lifecycle;
mod monitoring;
mod network;
mod node_config;
mod node_verbs;
mod recovery;
mod registries;
mod repair;
mod replacement;
mod roles;
mod shared_config;
mod short;
mod tokens;
mod upgrade;
mod upgrade_older;
mod vip;
mod worker_rights;
