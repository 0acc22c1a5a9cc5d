//! Which machines a run has: so many of each role, in so many zones, by the seed or by the wish of who plays it.

use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;

use crate::rng::Rng;

/// Fewest machines of a run that can hold copies: one of them gets lost.
pub const MACHINES_MIN: usize = 3;
/// Most machines of a run.
pub const MACHINES_MAX: usize = 40;
/// One run in so many has as many machines as it likes; the others stay quick.
const LARGE_PER_MILLE: u32 = 10;

/// What is asked for; the seed draws the rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wishes {
    /// Masters.
    pub masters: Option<usize>,
    /// Workers.
    pub workers: Option<usize>,
    /// Leechers.
    pub leechers: Option<usize>,
    /// Zones.
    pub zones: Option<usize>,
}

/// The machines of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Machines that begin as masters.
    pub masters: usize,
    /// Machines that begin as workers.
    pub workers: usize,
    /// Machines that begin as leechers.
    pub leechers: usize,
    /// Machines that belong to nobody yet and may join later.
    pub spares: usize,
    /// Zones, among which the machines take turns.
    pub zones: usize,
}

/// Why no run has these machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// Too many.
    #[error("{machines} machines: a run has at most {MACHINES_MAX}")]
    Machines {
        /// How many it would be.
        machines: usize,
    },
    /// Nobody decides, or more than may.
    #[error("{masters} masters: a cluster has 1 to {}", limits::MASTERS_MAX)]
    Masters {
        /// How many it would be.
        masters: usize,
    },
    /// A lost copy could not be made again.
    #[error("{holders} masters and workers: a run needs {MACHINES_MIN}, since one gets lost")]
    Holders {
        /// How many it would be.
        holders: usize,
    },
    /// Machines are somewhere.
    #[error("a run needs a zone")]
    Zones,
}

impl Wishes {
    /// Whether a run can be so.
    ///
    /// # Errors
    /// [`LayoutError`] says what is in the way.
    pub fn check(&self) -> Result<(), LayoutError> {
        let masters = self.masters.unwrap_or(3);
        let workers = self.workers.unwrap_or(MACHINES_MIN.saturating_sub(masters));
        let (holders, leechers) = (masters + workers, self.leechers.unwrap_or(0));
        if !(1..=limits::MASTERS_MAX).contains(&masters) {
            return Err(LayoutError::Masters { masters });
        }
        if holders < MACHINES_MIN {
            return Err(LayoutError::Holders { holders });
        }
        if holders + leechers > MACHINES_MAX {
            return Err(LayoutError::Machines { machines: holders + leechers });
        }
        if self.zones == Some(0) { Err(LayoutError::Zones) } else { Ok(()) }
    }
}

impl Layout {
    /// What the seed draws, within wishes that can be.
    #[must_use]
    pub fn draw(seed: u64, wishes: &Wishes) -> Self {
        let mut rng = Rng::new(seed, "layout");
        let masters = rng.pick(&[1, 3, 3, 3, 3, 3, 3, 5, 5]).copied().unwrap_or(3);
        let most = if rng.chance(LARGE_PER_MILLE) { 30 } else { 6 };
        let workers = rng.within(0..=most) as usize;
        let leechers = wishes.leechers.unwrap_or(rng.within(0..=2) as usize);
        let masters = wishes.masters.unwrap_or(match wishes.workers {
            Some(workers) if masters + workers < MACHINES_MIN => MACHINES_MIN,
            Some(workers) if masters + workers + leechers > MACHINES_MAX => MACHINES_MIN,
            _ => masters,
        });
        let room = MACHINES_MAX.saturating_sub(masters + leechers);
        let workers = workers.max(MACHINES_MIN.saturating_sub(masters)).min(room);
        Self {
            masters,
            workers: wishes.workers.unwrap_or(workers),
            leechers,
            spares: rng.within(0..=2) as usize,
            zones: wishes.zones.unwrap_or(rng.within(1..=4) as usize),
        }
    }

    /// Names and roles of those that belong to the cluster from the beginning; the first one founds it.
    #[must_use]
    pub fn members(&self) -> Vec<(String, Role)> {
        let some = |count: usize, letter: char, role: Role| {
            (1..=count).map(move |number| (format!("{letter}{number}"), role))
        };
        some(self.masters, 'm', Role::Master)
            .chain(some(self.workers, 'w', Role::Worker))
            .chain(some(self.leechers, 'l', Role::Leecher))
            .collect()
    }

    /// The members, and then the spares.
    #[must_use]
    pub fn machines(&self) -> Vec<(String, Role)> {
        let spares = (1..=self.spares).map(|number| (format!("s{number}"), Role::Worker));
        self.members().into_iter().chain(spares).collect()
    }
}

#[cfg(test)]
mod tests;
