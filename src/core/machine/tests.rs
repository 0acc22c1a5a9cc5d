//! Who is warned of what.

use super::*;

#[test]
fn a_volatile_data_directory_is_a_warning_for_masters_and_workers() {
    assert!(volatile_warning(Role::Master).unwrap().contains("Raft log"));
    assert!(volatile_warning(Role::Worker).unwrap().contains("replicas"));
    assert_eq!(volatile_warning(Role::Leecher), None);
}

#[test]
fn the_policy_decides_only_when_a_kernel_feature_is_missing() {
    use SandboxPolicy::{Optional, Preferred, Required};
    let judge = |landlock, seccomp| {
        [Preferred, Required, Optional]
            .map(|policy| Sandbox::judge(policy, Confinement { landlock, seccomp }))
    };
    assert_eq!(judge(true, true), [Sandbox::Sufficient; 3]);
    assert_eq!(Sandbox::Sufficient.warning(), None);
    for (landlock, seccomp, missing) in [
        (false, true, "Landlock"),
        (true, false, "seccomp"),
        (false, false, "Landlock and seccomp"),
    ] {
        let expected =
            [Sandbox::Incomplete(missing), Sandbox::Refused(missing), Sandbox::Sufficient];
        assert_eq!(judge(landlock, seccomp), expected);
        assert!(expected[..2].iter().all(|sandbox| sandbox.warning().unwrap().contains(missing)));
    }
}
