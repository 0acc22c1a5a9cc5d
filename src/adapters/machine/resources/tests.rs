//! Limits are found in fake trees of each cgroup layout.

use super::*;

/// CPUs, total memory and free memory of the fake machine without limits.
const HOST: (u32, u64, u64) = (8, 1_024_000, 819_200);
const V2: &str = "30 20 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
/// What v1 reports instead of a memory limit.
const UNLIMITED: &str = "9223372036854771712\n";

/// The mounts of a hybrid layout, whose v1 hierarchies show the cgroup `top`.
fn hybrid(top: &str) -> String {
    format!(
        "36 27 0:32 / /sys/fs/cgroup rw - tmpfs tmpfs rw,mode=755\n\
         37 36 0:33 {top} /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n\
         38 36 0:34 {top} /sys/fs/cgroup/memory rw master:9 - cgroup cgroup rw,memory\n\
         39 36 0:35 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
    )
}

/// The resources of a process with these mounts and cgroups; `files` are relative to the standard mount.
fn seen(mounts: &str, memberships: &str, files: &[(&str, &str)]) -> (u32, u64, u64) {
    let root = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    write("proc/meminfo", "MemTotal: 1000 kB\nMemFree: 1 kB\nMemAvailable: 800 kB\n");
    write("proc/self/mountinfo", mounts);
    write("proc/self/cgroup", memberships);
    for (name, text) in files {
        write(&format!("sys/fs/cgroup/{name}"), text);
    }
    let resources = Resources::read(root.path(), Some(HOST.0));
    let memory = resources.memory.unwrap();
    (resources.cpus.unwrap(), memory.total_bytes, memory.free_bytes)
}

#[test]
fn v2_limits_count_including_those_of_parents() {
    let mut files = vec![("a/b/memory.max", "max\n"), ("a/b/cpu.max", "max 100000\n")];
    assert_eq!(seen(V2, "0::/a/b\n", &files), HOST);
    files.extend([
        ("a/memory.max", "500000\n"),
        ("a/memory.current", "300000\n"),
        ("a/memory.stat", "anon 1\ninactive_file 100000\n"),
        ("a/cpu.max", "250000 100000\n"),
    ]);
    assert_eq!(seen(V2, "0::/a/b\n", &files), (2, 500_000, 300_000));
}

#[test]
fn v1_limits_count_including_those_of_parents() {
    let memberships = "4:memory:/a/b\n3:cpuset:/other\n2:cpu,cpuacct:/c/d\n0::/\n";
    let mut files = vec![
        ("memory/a/b/memory.limit_in_bytes", UNLIMITED),
        ("cpu,cpuacct/c/d/cpu.cfs_quota_us", "-1\n"),
        ("cpu,cpuacct/c/d/cpu.cfs_period_us", "100000\n"),
    ];
    assert_eq!(seen(&hybrid("/"), memberships, &files), HOST);
    files.extend([
        ("memory/a/memory.limit_in_bytes", "500000\n"),
        ("memory/a/memory.usage_in_bytes", "300000\n"),
        ("memory/a/memory.stat", "inactive_file 1\ntotal_inactive_file 100000\n"),
        ("cpu,cpuacct/c/cpu.cfs_quota_us", "50000\n"),
        ("cpu,cpuacct/c/cpu.cfs_period_us", "100000\n"),
    ]);
    assert_eq!(seen(&hybrid("/"), memberships, &files), (1, 500_000, 300_000));
}

#[test]
fn a_container_finds_its_limits_at_the_mount_point() {
    let files = [
        ("memory/memory.limit_in_bytes", UNLIMITED),
        ("memory/memory.stat", "hierarchical_memory_limit 400000\n"),
        ("cpu,cpuacct/cpu.cfs_quota_us", "300000\n"),
        ("cpu,cpuacct/cpu.cfs_period_us", "100000\n"),
    ];
    for (top, own) in [("/docker/a", "/docker/a"), ("/", "/docker/a"), ("/docker/a", "/")] {
        let memberships = format!("4:memory:{own}\n2:cpu,cpuacct:{own}\n");
        assert_eq!(seen(&hybrid(top), &memberships, &files), (3, 400_000, 400_000), "{top} {own}");
    }
    assert_eq!(seen(V2, "0::/../../c\n", &[("memory.max", "1000\n")]), (8, 1000, 1000));
}

#[test]
fn a_group_is_found_below_an_escaped_mount_root() {
    let files = [("memory/node/memory.limit_in_bytes", "1000\n")];
    assert_eq!(seen(&hybrid(r"/a\134x2db"), r"4:memory:/a\x2db/node", &files), (8, 1000, 1000));
}

#[test]
fn a_foreign_group_that_is_mounted_elsewhere_does_not_count() {
    let mount = Mount::parse("40 20 0:26 /other /mnt/other rw - cgroup2 cgroup2 rw").unwrap();
    assert_eq!(mount.own_group("0::/own\n"), None);
}

#[test]
fn the_load_is_the_first_number() {
    assert_eq!(load_percent("1.25 0.50 0.10 2/300 4711"), Some(125));
    assert_eq!(load_percent(""), None);
}
