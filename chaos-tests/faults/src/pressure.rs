//! Uses CPU or memory inside a container's cgroup. Both end with this process.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::job::{Evidence, Held, Job};

const CPU_PERIOD: Duration = Duration::from_millis(100);
/// Memory grows in steps, so that there is evidence before the OOM killer comes.
const MEMORY_STEP_BYTES: u64 = 8 << 20;

pub struct Cpu {
    before_ms: u64,
}

pub fn cpu(job: &Job, workers: u32, load: f64) -> Result<Cpu> {
    job.processes[0].join()?;
    let (before_ms, busy) = (used_ms()?, CPU_PERIOD.mul_f64(load.clamp(0.0, 1.0)));
    for _ in 0..workers {
        let work = move || loop {
            let began = Instant::now();
            while began.elapsed() < busy {}
            std::thread::sleep(CPU_PERIOD.saturating_sub(busy));
        };
        std::thread::Builder::new().spawn::<_, ()>(work).context("start a worker")?;
    }
    Ok(Cpu { before_ms })
}

impl Held for Cpu {
    fn evidence(&self) -> Result<Evidence> {
        Ok(Evidence::new(used_ms()? - self.before_ms, "ms of CPU used"))
    }
}

fn used_ms() -> Result<u64> {
    let stat = procfs::process::Process::myself()?.stat()?;
    Ok((stat.utime + stat.stime) * 1000 / procfs::ticks_per_second())
}

pub struct Memory {
    wanted: u64,
    taken: u64,
    blocks: Vec<Vec<u8>>,
}

pub fn memory(job: &Job, bytes: u64) -> Result<Memory> {
    job.processes[0].join()?;
    Ok(Memory { wanted: bytes, taken: 0, blocks: Vec::new() })
}

impl Held for Memory {
    fn hold(&mut self, time: Duration) -> Result<()> {
        match MEMORY_STEP_BYTES.min(self.wanted - self.taken) {
            0 => std::thread::sleep(time),
            step => {
                self.blocks.push(std::hint::black_box(vec![1; step as usize]));
                self.taken += step;
            }
        }
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence> {
        Ok(Evidence::new(self.taken, "bytes of memory taken"))
    }
}
