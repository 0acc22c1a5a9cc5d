//! The process can't be dumped.

use super::*;

#[test]
fn nothing_of_the_memory_goes_to_a_disk_or_to_others() {
    use rustix::process::{DumpableBehavior, Resource, dumpable_behavior, getrlimit};
    keep_secrets();
    let limit = getrlimit(Resource::Core);
    assert_eq!((limit.current, limit.maximum), (Some(0), Some(0)));
    assert_eq!(dumpable_behavior().unwrap(), DumpableBehavior::NotDumpable);
}
