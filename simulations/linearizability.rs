//! An incremental linearizability checker for read/write registers.
//!
//! Every write has a unique value, so a read identifies its write, and no search is needed (Gibbons and Korach,
//! "Testing Shared Memories", 1997). In a linearization, the operations on one value are adjacent. Value A must
//! therefore precede value B if any operation on A returned before any operation on B was invoked. Every cycle in this
//! relation implies one of length two, so a read is checked in time linear in the number of writes to its key.
//!
//! An operation that is never completed has an unknown outcome. Such a write may take effect at any later time, or never.

use std::collections::BTreeMap;
use std::fmt;

use crate::world::HostId;

/// Identifies a register. Each is checked separately, and has no value at first.
pub type Key = u8;

/// When an operation was invoked or returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Timestamp {
    /// Orders events, many of which share a virtual millisecond.
    sequence: u64,
    /// Virtual time, for explanations only.
    ms: u64,
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}", self.ms / 1000, self.ms % 1000)
    }
}

/// A read or write, as a [`Conflict`] shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    key: Key,
    is_write: bool,
    value: Option<String>,
    host: HostId,
    invoked: Timestamp,
    returned: Option<Timestamp>,
}

impl Operation {
    fn precedes(&self, other: &Self) -> bool {
        self.returned.is_some_and(|returned| returned.sequence < other.invoked.sequence)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_write { "write" } else { "read" };
        match &self.value {
            Some(value) => write!(f, "the {kind} of {value:?}")?,
            None => write!(f, "the {kind} of no value")?,
        }
        match self.returned {
            Some(returned) => {
                write!(f, " through {} ({} to {returned} s)", self.host, self.invoked)
            }
            None => write!(f, " through {} (from {} s)", self.host, self.invoked),
        }
    }
}

/// The operations that make a history non-linearizable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Conflict {
    /// A read returned a value that no write to its key has.
    #[error("{0} returned a value that was never written")]
    NeverWritten(Operation),
    /// A read, the first operation, returned the value of a write that was reported as not applied.
    #[error("{0} succeeded, but {1} failed")]
    FailedWrite(Operation, Operation),
    /// A read, the second operation, found no value after the register had one.
    #[error("{0} returned before {1} began")]
    Missing(Operation, Operation),
    /// The first two operations order two values one way, and the last two the other way.
    #[error("{}", describe_cycle(.0))]
    Cycle(Box<[Operation; 4]>),
}

fn describe_cycle([first, second, third, fourth]: &[Operation; 4]) -> String {
    format!("{first} returned before {second} began, but {third} returned before {fourth} began")
}

/// A read that has not returned. Drop it if it fails.
#[derive(Debug)]
pub struct PendingRead(Operation);

/// A write that has not returned. Drop it if its outcome is unknown.
#[derive(Debug)]
pub struct PendingWrite(Operation);

impl PendingWrite {
    /// The value to write, which is unique in its history.
    #[must_use]
    pub fn value(&self) -> String {
        self.0.invoked.sequence.to_string()
    }
}

/// The operations on one value that determine its order among the others.
#[derive(Debug)]
struct Version {
    /// `None` while nothing shows that the write took effect.
    first_returned: Option<Operation>,
    last_invoked: Operation,
    /// The write, if it was reported as not applied.
    failed: Option<Operation>,
}

impl Version {
    fn operation_before(&self, other: &Operation) -> Option<&Operation> {
        self.first_returned.as_ref().filter(|first| first.precedes(other))
    }
}

/// The history of a set of registers. Events are ordered by the calls that record them.
#[derive(Debug, Default)]
pub struct History {
    sequence: u64,
    registers: BTreeMap<Key, BTreeMap<String, Version>>,
    checked_reads: u64,
}

impl History {
    /// Records that a read is about to be sent to `host`.
    pub fn invoke_read(&mut self, key: Key, host: HostId, now_ms: u64) -> PendingRead {
        let invoked = self.timestamp(now_ms);
        PendingRead(Operation { key, is_write: false, value: None, host, invoked, returned: None })
    }

    /// Records that a write is about to be sent to `host`, and chooses its value.
    pub fn invoke_write(&mut self, key: Key, host: HostId, now_ms: u64) -> PendingWrite {
        let invoked = self.timestamp(now_ms);
        let operation =
            Operation { key, is_write: true, value: None, host, invoked, returned: None };
        let mut write = PendingWrite(operation);
        write.0.value = Some(write.value());
        let version = Version { first_returned: None, last_invoked: write.0.clone(), failed: None };
        self.registers.entry(key).or_default().insert(write.value(), version);
        write
    }

    /// Records that a write took effect. Only a later read can contradict that.
    pub fn acknowledge_write(&mut self, write: PendingWrite, now_ms: u64) {
        let (write, version) = self.finish_write(write, now_ms);
        version.first_returned.get_or_insert(write);
    }

    /// Records that a write did not take effect, and never will.
    ///
    /// # Errors
    /// Its value has been read.
    pub fn fail_write(&mut self, write: PendingWrite, now_ms: u64) -> Result<(), Conflict> {
        let (write, version) = self.finish_write(write, now_ms);
        if let Some(read) = &version.first_returned {
            return Err(Conflict::FailedWrite(read.clone(), write));
        }
        version.failed = Some(write);
        Ok(())
    }

    /// Records the result of a read; `None` means that the register had no value.
    ///
    /// # Errors
    /// No linearization has this result. The read is then left out of the history.
    pub fn finish_read(
        &mut self,
        read: PendingRead,
        value: Option<String>,
        now_ms: u64,
    ) -> Result<(), Conflict> {
        let read = Operation { value, returned: Some(self.timestamp(now_ms)), ..read.0 };
        self.checked_reads += 1;
        let versions = self.registers.entry(read.key).or_default();
        check_read(versions, &read)?;
        if let Some(version) = read.value.as_ref().and_then(|value| versions.get_mut(value)) {
            version.first_returned.get_or_insert_with(|| read.clone());
            if version.last_invoked.invoked.sequence < read.invoked.sequence {
                version.last_invoked = read;
            }
        }
        Ok(())
    }

    /// The number of reads that returned a result. Without any, the history proves nothing.
    #[must_use]
    pub fn checked_reads(&self) -> u64 {
        self.checked_reads
    }

    fn timestamp(&mut self, ms: u64) -> Timestamp {
        self.sequence += 1;
        Timestamp { sequence: self.sequence, ms }
    }

    fn finish_write(&mut self, write: PendingWrite, now_ms: u64) -> (Operation, &mut Version) {
        let value = write.value();
        let write = Operation { returned: Some(self.timestamp(now_ms)), ..write.0 };
        let version = self.registers.get_mut(&write.key).and_then(|all| all.get_mut(&value));
        let version = version.expect("a write is finished in the history that invoked it");
        if version.last_invoked.is_write {
            version.last_invoked = write.clone();
        }
        (write, version)
    }
}

/// The history was linearizable without the read, so a new cycle has to include it.
fn check_read(versions: &BTreeMap<String, Version>, read: &Operation) -> Result<(), Conflict> {
    let Some(value) = &read.value else {
        return match versions.values().find_map(|version| version.operation_before(read)) {
            Some(earlier) => Err(Conflict::Missing(earlier.clone(), read.clone())),
            None => Ok(()),
        };
    };
    let own = versions.get(value).ok_or_else(|| Conflict::NeverWritten(read.clone()))?;
    if let Some(write) = &own.failed {
        return Err(Conflict::FailedWrite(read.clone(), write.clone()));
    }
    for (_, other) in versions.iter().filter(|(other, _)| *other != value) {
        if let Some(own_first) = own.operation_before(&other.last_invoked)
            && let Some(other_first) = other.operation_before(read)
        {
            let cycle = [own_first, &other.last_invoked, other_first, read];
            return Err(Conflict::Cycle(Box::new(cycle.map(Operation::clone))));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
