//! What a node must offer for a role, and how well it suits.
//!
//! A floor says from where on a node would hold others up: every write waits for the disks of a majority of masters and
//! for the way to them. What a node could not measure does not keep it from a role, and gains it nothing.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::probe::Probe;
use crate::member::Role;
use crate::setting::config::{Config, Key};

#[cfg(test)]
mod tests;

const GIB: u64 = 1 << 30;
/// The highest suitability.
pub const SUITABILITY_MAX: u32 = 1_000;

/// The minimum requirements of each role. Zero, or the maximum value for the last three, disables a requirement.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Floors {
    /// Memory of a master, in bytes; it keeps the whole replicated state in memory.
    pub master_memory_bytes: u64,
    /// Free disk space of a master, in bytes, for its log and two state checkpoints.
    pub master_disk_bytes: u64,
    /// Free disk space of a worker, in bytes.
    pub worker_disk_bytes: u64,
    /// How long a candidate for the role of master must have been up, in milliseconds.
    pub master_uptime_ms: u64,
    /// Maximum latency of a small durable write on a master, in microseconds.
    pub master_sync_us: u32,
    /// Maximum round-trip time between masters, in microseconds.
    pub master_round_trip_us: u32,
    /// Maximum unclean restarts within a day for a master candidate.
    pub master_restarts: u32,
}

impl Default for Floors {
    /// Those of a cluster in which nobody has set others. The latencies are a tenth of the time after which masters elect
    /// another leader, shared by a write and its way.
    fn default() -> Self {
        Self::of(&Config::default())
    }
}

/// A factor that can make a node ineligible for a role.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Factor {
    /// Latency of a small durable write.
    DiskSync,
    /// Round-trip time to a master.
    RoundTrip,
    /// Memory that the node may use.
    Memory,
    /// Free disk space.
    DiskSpace,
    /// Restarts after an unclean shutdown.
    Restarts,
    /// How long it has been up.
    Uptime,
    /// The data directory is lost at a reboot.
    VolatileStorage,
}

impl Factor {
    /// Whether it speaks against a node that has the role already. Its starts don't: while it runs it does its work, and
    /// another change of roles would add to the unrest.
    #[must_use]
    pub fn concerns_holders(self) -> bool {
        !matches!(self, Self::Restarts | Self::Uptime)
    }
}

/// The first minimum requirement of a role that a node misses.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Shortfall {
    /// The requirement that is missed.
    pub factor: Factor,
    /// What was measured, in the unit of the field in [`Probe`].
    pub measured: u64,
    /// The required value, in the same unit.
    pub floor: u64,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { factor, measured, floor } = *self;
        let ms = |us: u64| us as f64 / 1_000.0;
        let gib = |bytes: u64| bytes as f64 / GIB as f64;
        match factor {
            Factor::VolatileStorage => {
                f.write_str("volatile storage: the data directory is lost at a reboot")
            }
            Factor::DiskSync => {
                write!(f, "slow disk: {:.1} ms per sync, maximum {} ms", ms(measured), ms(floor))
            }
            Factor::RoundTrip => {
                let (measured, floor) = (ms(measured), ms(floor));
                write!(
                    f,
                    "high latency to the masters: {measured:.1} ms round trip, \
                     maximum {floor} ms"
                )
            }
            Factor::Memory => {
                write!(f, "low memory: {:.1} GiB, minimum {} GiB", gib(measured), gib(floor))
            }
            Factor::DiskSpace => {
                write!(
                    f,
                    "low disk space: {:.1} GiB free, minimum {} GiB",
                    gib(measured),
                    gib(floor)
                )
            }
            Factor::Restarts => {
                write!(
                    f,
                    "unstable: {measured} restarts after a crash within a day, maximum {floor}"
                )
            }
            Factor::Uptime => {
                write!(
                    f,
                    "just started: up for {} s, minimum {} s",
                    measured / 1_000,
                    floor / 1_000
                )
            }
        }
    }
}

impl Floors {
    /// As a cluster has set them.
    pub fn of(config: &Config) -> Self {
        let at_least = |key| config.get(key).unwrap_or_default();
        let at_most =
            |key| config.get(key).and_then(|max| u32::try_from(max).ok()).unwrap_or(u32::MAX);
        Self {
            master_memory_bytes: at_least(Key::MasterMemory),
            master_disk_bytes: at_least(Key::MasterDisk),
            worker_disk_bytes: at_least(Key::WorkerDisk),
            master_uptime_ms: at_least(Key::MasterUptime),
            master_sync_us: at_most(Key::MasterSync).saturating_mul(1_000),
            master_round_trip_us: at_most(Key::MasterRoundTrip).saturating_mul(1_000),
            master_restarts: at_most(Key::MasterRestarts),
        }
    }

    /// The floors of a role that a node misses, those that hurt others most first.
    pub fn missed(&self, probe: &Probe, role: Role) -> impl Iterator<Item = Shortfall> + use<> {
        use Factor::{DiskSpace, DiskSync, Memory, Restarts, RoundTrip, Uptime, VolatileStorage};
        let most = |factor, measured: Option<u32>, floor: u32| {
            let measured = measured.filter(|measured| *measured > floor)?.into();
            Some(Shortfall { factor, measured, floor: floor.into() })
        };
        let least = |factor, measured: Option<u64>, floor: u64| {
            let measured = measured.filter(|measured| *measured < floor)?;
            Some(Shortfall { factor, measured, floor })
        };
        let missed = match role {
            Role::Master => [
                most(VolatileStorage, Some(u32::from(probe.volatile)), 0),
                most(DiskSync, probe.sync_us, self.master_sync_us),
                most(RoundTrip, probe.round_trip_us, self.master_round_trip_us),
                least(Memory, probe.memory_total_bytes, self.master_memory_bytes),
                least(DiskSpace, probe.disk_free_bytes, self.master_disk_bytes),
                most(Restarts, Some(probe.restarts), self.master_restarts),
                least(Uptime, Some(probe.uptime_ms), self.master_uptime_ms),
            ],
            Role::Worker => {
                let disk = least(DiskSpace, probe.disk_free_bytes, self.worker_disk_bytes);
                [disk, None, None, None, None, None, None]
            }
            Role::Leecher => [None; 7],
        };
        missed.into_iter().flatten()
    }

    /// What keeps a node from taking on a role.
    #[must_use]
    pub fn limit(&self, probe: &Probe, role: Role) -> Option<Shortfall> {
        self.missed(probe, role).next()
    }

    /// What speaks against a node in the role that it has.
    #[must_use]
    pub fn concern(&self, probe: &Probe, role: Role) -> Option<Shortfall> {
        self.missed(probe, role).find(|missed| missed.factor.concerns_holders())
    }

    /// How well a node suits a role, from 0 to [`SUITABILITY_MAX`], or why it does not. Of two candidates the higher one
    /// is better; close ones are equally good, since all of it is measured.
    ///
    /// Each figure gives `1 - floor / figure` of its weight, for latencies `1 - figure / floor`: nothing at the floor,
    /// half at twice as good, all at infinitely good; nothing as well where it is unknown. Weights for a master: disk
    /// sync 350, round trip 250, memory 200, free part of the processors 100, free disk space 50, uptime 50. The sum is divided by
    /// one more than the restarts. A worker is weighed by its free disk space alone; every node suits as a leecher.
    pub fn suitability(&self, probe: &Probe, role: Role) -> Result<u32, Shortfall> {
        if let Some(limit) = self.limit(probe, role) {
            return Err(limit);
        }
        let above = |weight: u64, measured: Option<u64>, floor: u64| {
            measured.map_or(0, |measured| part(weight, measured.saturating_sub(floor), measured))
        };
        let below = |weight: u64, measured: Option<u32>, floor: u32| {
            measured.map_or(0, |us| part(weight, u64::from(floor.saturating_sub(us)), floor.into()))
        };
        let points = match role {
            Role::Master => {
                let idle = probe.processors.zip(probe.load_percent).map_or(0, |(count, load)| {
                    let all = u64::from(count) * 100;
                    part(100, all.saturating_sub(load.into()), all)
                });
                let points = below(350, probe.sync_us, self.master_sync_us)
                    + below(250, probe.round_trip_us, self.master_round_trip_us)
                    + above(200, probe.memory_total_bytes, self.master_memory_bytes)
                    + idle
                    + above(50, probe.disk_free_bytes, self.master_disk_bytes)
                    + above(50, Some(probe.uptime_ms), self.master_uptime_ms);
                points / (1 + u64::from(probe.restarts))
            }
            Role::Worker => {
                above(SUITABILITY_MAX.into(), probe.disk_free_bytes, self.worker_disk_bytes)
            }
            Role::Leecher => SUITABILITY_MAX.into(),
        };
        Ok(points as u32)
    }
}

/// `weight * some / all`, at most `weight`.
fn part(weight: u64, some: u64, all: u64) -> u64 {
    (u128::from(weight) * u128::from(some.min(all)) / u128::from(all.max(1))) as u64
}
