//! The node's three pressure conditions.

use super::signals::Signal;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    pub memory: bool,
    pub disk: bool,
    pub pids: bool,
}

impl Pressure {
    pub(crate) fn of(short: impl IntoIterator<Item = Signal>) -> Self {
        let mut pressure = Self::default();
        for signal in short {
            match signal {
                Signal::Memory | Signal::AllocatableMemory => pressure.memory = true,
                Signal::Bytes(_) | Signal::Inodes(_) => pressure.disk = true,
                Signal::Pids => pressure.pids = true,
            }
        }
        pressure
    }

    pub(crate) fn conditions(self) -> Vec<&'static str> {
        let all = [(self.memory, "MemoryPressure"), (self.disk, "DiskPressure"), (self.pids, "PIDPressure")];
        all.into_iter().filter_map(|(holds, name)| holds.then_some(name)).collect()
    }
}
