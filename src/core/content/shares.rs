//! What several share so that none of them can take it all.
//!
//! Whoever has something may have as much as is left for all others, and whoever has nothing gets what is left. So
//! one alone uses half of everything, two a third each, and there is room for the next.

use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// Places, bytes or whatever is counted, and who has how much of it.
#[derive(Clone, Debug)]
pub struct Shares<K> {
    total: u64,
    each: u64,
    taken: u64,
    by: BTreeMap<K, u64>,
}

impl<K: Ord + Copy> Shares<K> {
    /// So much to share, of which nobody has anything.
    #[must_use]
    pub fn new(total: u64) -> Self {
        Self { total, each: total, taken: 0, by: BTreeMap::new() }
    }

    /// And nobody has more than this, however much is left.
    #[must_use]
    pub fn each_at_most(self, each: u64) -> Self {
        Self { each, ..self }
    }

    /// Takes so much for somebody; false if it would be more than its share, and nothing is taken.
    #[must_use]
    pub fn take(&mut self, who: K, amount: u64) -> bool {
        let has = self.by.get(&who).copied().unwrap_or(0);
        let Some(left) = (self.total - self.taken).checked_sub(amount) else { return false };
        if has + amount > self.each || (has > 0 && has + amount > left) {
            return false;
        }
        self.taken += amount;
        *self.by.entry(who).or_default() += amount;
        true
    }

    /// Gives back what was taken.
    pub fn give_back(&mut self, who: K, amount: u64) {
        let Some(has) = self.by.get_mut(&who) else { return };
        let amount = amount.min(*has);
        *has -= amount;
        self.taken -= amount;
        if *has == 0 {
            self.by.remove(&who);
        }
    }
}
