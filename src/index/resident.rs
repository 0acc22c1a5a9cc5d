//! The bound on decoded columns, kept by CLOCK (Corbató, 1968): the oldest goes, unless it was used since its last turn.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use arrow_array::ArrayRef;

/// One column of a row group, while it is decoded, and whether it was used.
#[derive(Default, Debug)]
pub struct Slot(Mutex<Option<(ArrayRef, bool)>>);

impl Slot {
    pub fn with(&self, take: impl FnOnce(&ArrayRef) -> ArrayRef) -> Option<ArrayRef> {
        lock(&self.0).as_mut().map(|(column, is_used)| {
            *is_used = true;
            take(column)
        })
    }

    pub fn clear(&self) {
        *lock(&self.0) = None;
    }

    pub fn memory_bytes(&self) -> usize {
        lock(&self.0).as_ref().map_or(0, |(column, _)| column.get_array_memory_size())
    }
}

/// Memory for the decoded columns of all segments. Clones share it.
#[derive(Clone, Debug)]
pub struct Resident {
    max_bytes: usize,
    clock: Arc<Mutex<Clock>>,
}

#[derive(Default, Debug)]
struct Clock {
    /// The slots of a row group, which of them, and its bytes.
    slots: VecDeque<(Weak<[Slot]>, usize, usize)>,
    bytes: usize,
}

impl Resident {
    /// At most so many bytes, beside those that running queries hold.
    pub fn new(max_bytes: usize) -> Self {
        Self { max_bytes, clock: Arc::default() }
    }

    pub(crate) fn keep(&self, group: &Arc<[Slot]>, at: usize, column: &ArrayRef) {
        let Clock { slots, bytes } = &mut *lock(&self.clock);
        if lock(&group[at].0).replace((Arc::clone(column), false)).is_some() {
            return;
        }
        let len_bytes = column.get_array_memory_size();
        if slots.len() == slots.capacity() || *bytes + len_bytes > self.max_bytes {
            // Columns of segments that are gone or merged have been freed already.
            slots.retain(|(group, at, _)| {
                group.upgrade().is_some_and(|group| lock(&group[*at].0).is_some())
            });
            *bytes = slots.iter().map(|(.., len_bytes)| len_bytes).sum();
        }
        slots.push_back((Arc::downgrade(group), at, len_bytes));
        *bytes += len_bytes;
        while *bytes > self.max_bytes
            && let Some((oldest, at, len_bytes)) = slots.pop_front()
        {
            let stays = oldest.upgrade().is_some_and(|group| {
                let mut slot = lock(&group[at].0);
                slot.take_if(|(_, is_used)| !std::mem::take(is_used));
                slot.is_some()
            });
            if stays { slots.push_back((oldest, at, len_bytes)) } else { *bytes -= len_bytes }
        }
    }
}

/// Nothing here can panic between two changes that belong together.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
