//! Keeps the paths that released programs import.

/// Builds the released form of a controller. Its function pointers can capture nothing, so the successor must be a constant.
macro_rules! released {
    ($successor:expr) => {
        balsa_controller_runtime::driver::Controller {
            name: $successor.name,
            workers: $successor.workers,
            keys: |world, change| ($successor.keys)(&world.into(), &change.clone().into()),
            plan: |world, key, now| {
                ($successor.plan)(&world.into(), key, now).into_iter().map(Into::into).collect()
            },
        }
    };
}

pub mod catalog;
#[cfg(test)]
mod compat_test;
mod config;
mod modules;
pub mod run;

pub use balsa_controller_runtime::recorder::Recorder;
pub use balsa_controller_runtime::world::settings;
pub use balsa_controller_runtime::{act, driver, error, health, world};
pub use balsa_scheduler::{self as scheduler, SchedulerArgs, SchedulerConfig, run_scheduler};

pub use self::modules::*;

pub mod action {
    pub use balsa_controller_runtime::target::{Deletion, KindRef, OwnerId, Target};
    pub use balsa_controller_runtime::world::action::*;
}

pub mod ask {
    pub use balsa_controller_runtime::questions::{IfGone, OwnerExists, StillAlive};
    pub use balsa_controller_runtime::world::ask::*;
}

pub(crate) mod args {
    pub use super::config::ControllersConfig;
    pub use balsa_controller_runtime::election::ElectionArgs;
    pub use balsa_controller_runtime::flags::{CONTROLLERS_PORT, SCHEDULER_PORT};
    pub use balsa_controller_runtime::health::flags::HealthArgs;
    pub use balsa_scheduler::{SchedulerArgs, SchedulerConfig};
}

pub(crate) mod cloud {
    pub use balsa_controller_runtime::local_provider::{AddressRange, Local};
    pub use balsa_controller_runtime::service::claimant;
    pub use balsa_controller_runtime::world::provider::{
        Balancer, Cloud, Instance, Power, Provider, Refusals, Route,
    };

    pub use super::catalog::CLOUD_ENTRIES as ENTRIES;
    pub use crate::args::cloud::{CloudArgs, PORT};

    pub const SERVICE_CONTROLLER: super::driver::Controller = released!(crate::cloud::service::CONTROLLER);
}

pub(crate) mod limits {
    pub use balsa_base::listener::ACCEPT_RETRY;
    pub use balsa_controller_runtime::limits::{OWNERS_REMEMBERED as ABSENT_OWNERS_REMEMBERED, *};
    pub use balsa_scheduler::WRITES_IN_FLIGHT as BINDINGS_IN_FLIGHT;
}
