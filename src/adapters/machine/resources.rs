//! CPUs and memory from `/proc`, capped by the limits of the process's cgroups (v1, v2 or hybrid).

use std::fs;
use std::path::{Component, Path, PathBuf};

#[cfg(test)]
mod tests;

/// Where a container runtime mounts the container's own cgroups.
const STANDARD_MOUNT: &str = "/sys/fs/cgroup";
/// The cgroup v1 controllers whose limits count.
const CONTROLLERS: [&str; 2] = ["cpu", "memory"];

/// What the process may use; `None` where the system does not say.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Resources {
    pub cpus: Option<u32>,
    pub load_percent: Option<u32>,
    pub memory: Option<Memory>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Memory {
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl Resources {
    /// Reads the file system below `root`. `cpus` is the number that the process can be scheduled on.
    pub fn read(root: &Path, cpus: Option<u32>) -> Self {
        let groups = cgroups(root);
        let groups = || groups.iter().map(PathBuf::as_path);
        let machine = read(root, "proc/meminfo").and_then(|text| meminfo(&text));
        Self {
            cpus: groups().filter_map(cpu_quota).chain(cpus).min(),
            load_percent: read(root, "proc/loadavg").and_then(|text| load_percent(&text)),
            memory: machine.map(|machine| groups().fold(machine, Memory::within)),
        }
    }
}

impl Memory {
    /// Applies one cgroup's limit. Its inactive page cache is reclaimable, so it counts as free.
    fn within(self, group: &Path) -> Self {
        let stat = read(group, "memory.stat").unwrap_or_default();
        let (limit, usage, cache) = match number(group, "memory.limit_in_bytes") {
            Some(own) => {
                // This also covers parents that a container cannot see.
                let inherited = field(&stat, "hierarchical_memory_limit").unwrap_or(own);
                (Some(own.min(inherited)), "memory.usage_in_bytes", "total_inactive_file")
            }
            None => (number(group, "memory.max"), "memory.current", "inactive_file"),
        };
        let Some(max_bytes) = limit else { return self };
        let cache_bytes = field(&stat, cache).unwrap_or(0);
        let used_bytes = number(group, usage).unwrap_or(0).saturating_sub(cache_bytes);
        Self {
            total_bytes: self.total_bytes.min(max_bytes),
            free_bytes: self.free_bytes.min(max_bytes.saturating_sub(used_bytes)),
        }
    }
}

/// One cgroup's quota in whole CPUs, at least one. No quota is `max` in v2 and `-1` in v1; neither parses.
fn cpu_quota(group: &Path) -> Option<u32> {
    let (quota_us, period_us): (u64, u64) = match read(group, "cpu.max") {
        Some(text) => {
            let (quota, period) = text.trim().split_once(' ')?;
            (quota.parse().ok()?, period.parse().ok()?)
        }
        None => (number(group, "cpu.cfs_quota_us")?, number(group, "cpu.cfs_period_us")?),
    };
    u32::try_from(quota_us.checked_div(period_us)?.max(1)).ok()
}

/// The directories of the process's cgroups and of their visible parents, whose limits apply too.
fn cgroups(root: &Path) -> Vec<PathBuf> {
    let memberships = read(root, "proc/self/cgroup").unwrap_or_default();
    let mounts = read(root, "proc/self/mountinfo").unwrap_or_default();
    let mut groups = Vec::new();
    for mount in mounts.lines().filter_map(Mount::parse) {
        let Some(own) = mount.own_group(&memberships) else { continue };
        let top = root.join(mount.point.trim_start_matches('/'));
        groups.extend(own.ancestors().map(|group| top.join(group)));
    }
    groups
}

/// A mounted cgroup hierarchy.
struct Mount {
    /// The cgroup at the mount point: `/` on a host, and often the container's own in a container.
    group: String,
    point: String,
    /// A v1 controller of this hierarchy. Empty for v2, as in `/proc/self/cgroup`.
    controller: &'static str,
}

impl Mount {
    /// Parses a line of `mountinfo` (proc(5)); `None` for other file systems and controllers.
    fn parse(line: &str) -> Option<Self> {
        let (mount, file_system) = line.split_once(" - ")?;
        let mut file_system = file_system.split(' ');
        let controller = match (file_system.next()?, file_system.nth(1)?) {
            ("cgroup2", _) => "",
            ("cgroup", options) => CONTROLLERS.into_iter().find(|name| lists(options, name))?,
            _ => return None,
        };
        let unescape = |path: &str| path.replace(r"\040", " ").replace(r"\134", r"\");
        let mut paths = mount.split(' ').skip(3).map(unescape);
        Some(Self { group: paths.next()?, point: paths.next()?, controller })
    }

    /// The process's cgroup relative to the mount point, given the text of `/proc/self/cgroup`.
    fn own_group<'a>(&self, memberships: &'a str) -> Option<&'a Path> {
        let path = memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            lists(controllers, self.controller).then_some(path)
        })?;
        let below = Path::new(path).strip_prefix(&self.group).ok();
        let below = below.filter(|below| !below.components().any(|c| c == Component::ParentDir));
        // Across cgroup namespaces the paths do not match. The standard mount is then the container's own cgroup,
        // whereas any other may belong to something else.
        below.or(Path::new(&self.point).starts_with(STANDARD_MOUNT).then_some(Path::new("")))
    }
}

fn lists(list: &str, name: &str) -> bool {
    list.split(',').any(|item| item == name)
}

fn read(directory: &Path, name: &str) -> Option<String> {
    fs::read_to_string(directory.join(name)).ok()
}

fn number(directory: &Path, name: &str) -> Option<u64> {
    read(directory, name)?.trim().parse().ok()
}

/// The first number: runnable tasks over the last minute.
fn load_percent(loadavg: &str) -> Option<u32> {
    let load: f64 = loadavg.split_ascii_whitespace().next()?.parse().ok()?;
    Some((load * 100.0).round() as u32)
}

fn meminfo(text: &str) -> Option<Memory> {
    let kib = |name| field(text, name).map(|kib| kib << 10);
    Some(Memory { total_bytes: kib("MemTotal:")?, free_bytes: kib("MemAvailable:")? })
}

/// The number after a name at the beginning of a line.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_ascii_whitespace();
        (words.next() == Some(name)).then(|| words.next()?.parse().ok())?
    })
}
