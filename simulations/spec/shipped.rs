//! The scenarios that come with the simulator, which can be played by name.

macro_rules! shipped {
    ($($name:literal),* $(,)?) => {
        /// The name and the text of each.
        pub const ALL: &[(&str, &str)] =
            &[$(($name, include_str!(concat!("../shipped/", $name, ".yaml")))),*];
    };
}

shipped![
    "leader-loss",
    "master-replacement",
    "zone-loss",
    "rolling-restart",
    "flapping-member",
    "one-way-partition",
    "slow-disk",
    "full-disk",
    "gossip-blackout",
    "clock-jump",
    "remote-outage",
    "growth",
    "mass-failure",
    "large-cluster",
];

/// The text of one.
#[must_use]
pub fn text(name: &str) -> Option<&'static str> {
    ALL.iter().find(|(it, _)| *it == name).map(|(_, text)| *text)
}
