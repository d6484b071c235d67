//! The settings and the start of the tasks that guard the node's resources: [`eviction`], `image_gc`, [`cgroup`] and `shutdown`.

mod fields;
mod flags;
mod run;
#[cfg(test)]
pub(crate) mod test_node;

pub(crate) use fields::apply_field;
pub use flags::Flags;
pub(crate) use run::{check_capacity, remove, start};

use crate::{cgroup, eviction, image_gc, shutdown};

#[derive(Debug, Clone, Default)]
pub struct Settings {
    pub(crate) eviction: eviction::Settings,
    pub(crate) image_gc: image_gc::Policy,
    pub(crate) cgroups: cgroup::Settings,
    pub(crate) shutdown: shutdown::Settings,
}

impl Settings {
    /// Finds the mistakes that involve several settings, once file and flags are applied.
    fn mistakes(&self) -> impl Iterator<Item = String> {
        let checks =
            [self.eviction.check(), self.image_gc.check(), self.cgroups.check(), self.shutdown.check()];
        checks.into_iter().filter_map(Result::err)
    }
}
