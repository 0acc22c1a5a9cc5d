//! Filters are read strictly, written back as they were meant, and know our rooms.

use super::*;

#[test]
fn a_filter_comes_back_as_its_canonical_text() {
    for (text, canonical) in [
        ("info", "info"),
        (" warn , net = debug ", "warn,net=debug"),
        ("off,raft=trace,libp2p_swarm=off", "off,raft=trace,libp2p_swarm=off"),
    ] {
        let filter: LogFilter = text.parse().unwrap();
        assert_eq!(filter.to_string(), canonical);
        assert_eq!(canonical.parse::<LogFilter>().unwrap(), filter);
    }
}

#[test]
fn what_is_no_filter_is_refused_with_its_reason() {
    let refused = |text: &str| text.parse::<LogFilter>().unwrap_err();
    let level = |part: &str| LogFilterError::Level { part: part.into() };
    assert_eq!(refused(""), level(""));
    assert_eq!(refused("loud"), level("loud"));
    assert_eq!(refused("info,net=loud"), level("net=loud"));
    assert_eq!(refused("net=debug"), LogFilterError::Order);
    assert_eq!(refused("info,debug"), LogFilterError::Order);
    assert_eq!(refused("info,=debug"), LogFilterError::Module { module: String::new() });
    assert_eq!(refused("info,a b=debug"), LogFilterError::Module { module: "a b".into() });
    assert_eq!(refused(&format!("info{}", ",net=debug".repeat(33))), LogFilterError::TooMany);
}

#[test]
fn rooms_have_short_names() {
    let filter: LogFilter =
        "info,net=debug,actors::content::transfer=trace,http=warn,raft=error".parse().unwrap();
    let targets: Vec<(String, LogLevel)> = filter.targets().collect();
    let expected = [
        ("ipfs_kit_http", LogLevel::Warn),
        ("ipfs_kit_api", LogLevel::Warn),
        ("ipfs_kit_net", LogLevel::Debug),
        ("ipfs_kit_actors::content::transfer", LogLevel::Trace),
        ("raft", LogLevel::Error),
    ];
    assert_eq!(targets, expected.map(|(name, level)| (name.to_owned(), level)));
}

#[test]
fn module_paths_of_earlier_releases_select_the_same_code() {
    assert_eq!(targets("ipfs_kit::engine::front"), ["ipfs_kit_engine::front"]);
    assert_eq!(targets("ipfs_kit::api::common::door"), ["ipfs_kit_http::door"]);
    assert_eq!(targets("ipfs_kit::api::v1"), ["ipfs_kit_api_v1"]);
    assert_eq!(targets("actors")[..2], ["ipfs_kit_actors", "ipfs_kit_supervision"]);
    assert_eq!(targets("actors")[2..], targets("operations"));
    assert!(targets("operations").contains(&"ipfs_kit_remotes".to_owned()));
    assert_eq!(targets("operations::remotes::driver"), ["ipfs_kit_remotes::driver"]);
    assert_eq!(targets("operations::follows"), ["ipfs_kit_names::follows"]);
    assert_eq!(targets("ipfs_kit_operations::adding"), ["ipfs_kit_handlers::adding"]);
    assert_eq!(targets("ipfs_kit::api"), ["ipfs_kit_http", "ipfs_kit_api"]);
}
