//! What several shells read and one writes: the replicated state on a master, the view on every node.
//!
//! Reads are short and never held across an await, so that the locks are hardly ever contended: all shells
//! share one thread, beside which consensus and the local API have theirs.
//!
//! A read inside a read of the same value deadlocks if the writer comes between them. A simulation has one thread and
//! would never show that, so there and in tests it panics every time.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::sync::{Arc, PoisonError, RwLock};

/// A value with one writer.
#[derive(Debug, Default)]
pub struct Shared<T>(Arc<RwLock<T>>);

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Shared<T> {
    /// Takes the value.
    pub fn new(value: T) -> Self {
        Self(Arc::new(RwLock::new(value)))
    }

    /// Looks at the value. A reader that panicked changed nothing, so a poisoned lock is still good.
    pub fn read<R>(&self, look: impl FnOnce(&T) -> R) -> R {
        let _entered = Entered::new(self);
        look(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Changes the value; only its owner calls this. After a panic inside `change` the owner restarts and
    /// replaces the value whole, so a poisoned lock is still good.
    pub fn write<R>(&self, change: impl FnOnce(&mut T) -> R) -> R {
        let _entered = Entered::new(self);
        change(&mut self.0.write().unwrap_or_else(PoisonError::into_inner))
    }
}

thread_local! {
    /// The addresses of the values that this thread has locked.
    static ENTERED: RefCell<Vec<usize>> = const { RefCell::new(Vec::new()) };
}

/// Stands for a value's place in that list.
struct Entered;

impl Entered {
    fn new<T>(shared: &Shared<T>) -> Option<Self> {
        if !cfg!(any(test, debug_assertions, feature = "chaos")) {
            return None;
        }
        let address = Arc::as_ptr(&shared.0).addr();
        let enter = |entered: &RefCell<Vec<usize>>| {
            let is_again = entered.borrow().contains(&address);
            assert!(!is_again, "{} is locked twice", std::any::type_name::<T>());
            entered.borrow_mut().push(address);
            Self
        };
        // The list is gone while its thread ends.
        ENTERED.try_with(enter).ok()
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        ENTERED.with_borrow_mut(Vec::pop);
    }
}
