//! Rules between settings. Rules within one setting belong to its form.

use super::{ApiAddress, Origin, Problem, Role, Settings};

/// Every broken rule, blamed on the stronger of the settings that break it.
pub(super) fn check(settings: &Settings, origin_of: impl Fn(&str) -> Origin) -> Vec<Problem> {
    let mut problems = Vec::new();
    // `right` is blamed unless it is a default and `left` is not: nobody looks for a default.
    let mut require = |holds: bool, left: &str, right: &str, message: String| {
        if !holds {
            let blame_left = origin_of(right) == Origin::Default;
            let key = if blame_left { left } else { right };
            problems.push(Problem { key: key.to_owned(), origin: origin_of(key), message });
        }
    };
    let Settings { raft, cluster, pins, .. } = settings;
    require(
        pins.replicas_min <= pins.replicas_max,
        "pins.replicas_min",
        "pins.replicas_max",
        format!(
            "pins.replicas_max ({}) is below pins.replicas_min ({})",
            pins.replicas_max, pins.replicas_min
        ),
    );
    require(
        cluster.lease > 2 * cluster.heartbeat,
        "cluster.heartbeat",
        "cluster.lease",
        "cluster.lease must be more than twice cluster.heartbeat, or one lost message expires a session"
            .to_owned(),
    );
    require(
        raft.election_ticks >= 2 * raft.heartbeat_ticks,
        "raft.heartbeat_ticks",
        "raft.election_ticks",
        format!(
            "raft.election_ticks ({}) must be at least twice raft.heartbeat_ticks ({}), or one late heartbeat \
             triggers an election",
            raft.election_ticks, raft.heartbeat_ticks
        ),
    );
    let stays_here = match &settings.api.listen {
        None | Some(ApiAddress::Unix(_)) => true,
        Some(ApiAddress::Tcp(address)) => address.is_loopback(),
    };
    require(
        stays_here || settings.api.expose,
        "api.expose",
        "api.listen",
        "api.listen is reachable from other machines; use a loopback address, or set api.expose: true"
            .to_owned(),
    );
    require(
        !settings.listen.is_empty() || settings.role == Role::Leecher,
        "role",
        "listen",
        format!("a {} needs an address to listen on", settings.role),
    );
    require(
        cluster.masters <= 1 || !cluster.seeds.is_empty(),
        "cluster.seeds",
        "cluster.masters",
        "several masters need cluster.seeds to find each other".to_owned(),
    );
    for (key, message) in exposed_to_tasks(settings) {
        require(false, "tasks.readable", key, message);
    }
    problems
}

fn exposes_blocks(settings: &Settings) -> bool {
    let resolved = |path: &std::path::Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut dirs = settings
        .storage
        .dirs
        .iter()
        .filter(|dir| dir.path.starts_with('/'))
        .map(|dir| resolved(dir.path.as_ref()));
    dirs.any(|dir| settings.tasks.readable.iter().any(|path| dir.starts_with(resolved(path))))
}

/// The settings whose files `tasks.readable` contains, each with the message.
fn exposed_to_tasks(settings: &Settings) -> impl Iterator<Item = (&'static str, String)> {
    let blocks =
        "tasks.readable contains a directory of storage.dirs, so tasks could read all content";
    let files = [
        ("remotes.credentials_file", &settings.remotes.credentials_file),
        ("cluster.secret_file", &settings.cluster.secret_file),
        ("cluster.master_secret_file", &settings.cluster.master_secret_file),
        ("api.token_file", &settings.api.token_file),
    ];
    files
        .into_iter()
        .filter(|(_, file)| settings.tasks.readable.iter().any(|path| file.starts_with(path)))
        .map(|(key, _)| {
            (key, format!("tasks.readable contains {key}, so tasks could read it; move the file"))
        })
        .chain(exposes_blocks(settings).then(|| ("storage.dirs", blocks.to_owned())))
}
