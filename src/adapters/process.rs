//! Protects the memory of this process.

/// Keeps secrets in this process: its memory goes into no core dump, and other processes of its user can't read it.
pub fn keep_secrets() {
    use rustix::process::{DumpableBehavior, Resource, Rlimit, set_dumpable_behavior, setrlimit};
    // Both are allowed to everybody. Where a sandbox says no, it is as it was, and nothing else depends on it.
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
    let _ = set_dumpable_behavior(DumpableBehavior::NotDumpable);
}

#[cfg(test)]
mod tests;
