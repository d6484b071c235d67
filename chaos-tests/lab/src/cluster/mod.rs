//! Runs a multi-node Kubernetes cluster on machines made of namespaces.
//!
//! | file | holds |
//! |---|---|
//! | [`machine`], [`init`], [`life`], [`cgroups`] | a machine, its first process, its other processes, what stays of it |
//! | [`unit`] | a part that runs on one |
//! | `install` | `balsa up`, `token create` and `join` on the machines |
//! | [`pki`], [`flags`], [`entrances`] | certificates, command lines, the administrator's files |
//! | [`balancer`] | the way to the apiservers |
//! | [`kube_cluster`], [`tools`] | all of these together, and the commands that use it |
//! | [`arena`], [`store_disk`] | what faults may do to it (`crate::faults`), and the disks that they need |
//! | [`scenario`], [`run`], [`finish`], [`processes`] | a run with a verdict, and what is looked at |
//! | [`sabotage`] | bugs made on purpose, to see them noticed |
//! | [`state`] | a cluster that outlives the command that started it (`./dev lab`) |

pub mod arena;
pub mod balancer;
pub mod cgroups;
pub mod entrances;
pub mod finish;
pub mod flags;
pub mod init;
mod install;
pub mod kube_cluster;
pub mod life;
pub mod machine;
pub mod pki;
pub mod processes;
pub mod run;
pub mod sabotage;
pub mod scenario;
pub mod state;
pub mod store_disk;
pub mod tools;
pub mod unit;

pub use kube_cluster::{KubeCluster, Setup};

pub use crate::compat::cluster::ClusterScenario;
