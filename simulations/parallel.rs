//! Runs jobs on several threads and takes their results in order, so that the number of threads changes no result.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;

/// Unoptimized builds need more than a thread's default.
const STACK_BYTES: usize = 16 << 20;

/// Calls `work` for each item on `threads` threads, and `take` with the results in the order of the items. After a break,
/// the jobs under way are finished and no more are begun.
pub fn in_order<T, R: Send, B>(
    threads: usize,
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> R + Sync,
    mut take: impl FnMut(R) -> ControlFlow<B>,
) -> Option<B> {
    let (items, is_over) = (Mutex::new(items.enumerate()), AtomicBool::new(false));
    let next = || items.lock().unwrap_or_else(PoisonError::into_inner).next();
    thread::scope(|scope| {
        // Without a buffer, no thread runs far ahead of a break.
        let (sender, results) = mpsc::sync_channel(0);
        for _ in 0..threads.max(1) {
            let (sender, next, work, is_over) = (sender.clone(), &next, &work, &is_over);
            let run = move || {
                while !is_over.load(Ordering::Relaxed)
                    && let Some((nth, item)) = next()
                {
                    let (taken, wait) = mpsc::sync_channel::<()>(0);
                    if sender.send((nth, work(item), taken)).is_ok() {
                        // Ends when the receiver has decided whether to go on.
                        let _ = wait.recv();
                    }
                }
            };
            let builder = thread::Builder::new().stack_size(STACK_BYTES);
            builder.spawn_scoped(scope, run).expect("the system has room for a few threads");
        }
        drop(sender);
        let (mut early, mut wanted) = (BTreeMap::new(), 0);
        for (nth, result, _taken) in results {
            early.insert(nth, result);
            while let Some(result) = early.remove(&wanted) {
                wanted += 1;
                if let ControlFlow::Break(found) = take(result) {
                    is_over.store(true, Ordering::Relaxed);
                    return Some(found);
                }
            }
        }
        None
    })
}

#[cfg(test)]
mod tests;
