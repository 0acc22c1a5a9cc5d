//! What the network can dial, and what somebody might want it to.

use super::is_address;

#[test]
fn an_address_is_a_host_and_a_port_and_nothing_else() {
    let long_name = format!("{}:1", ["a".repeat(63), "b".repeat(63)].join("."));
    for good in ["10.0.0.1:4701", "[fd00::1]:4701", "m1.example:4701", "m_1.example.:1", &long_name]
    {
        assert!(is_address(good), "{good}");
    }
    let (label, name) = (format!("{}:1", "a".repeat(64)), format!("{}a:1", "a.".repeat(130)));
    for bad in [
        "",
        "10.0.0.1",
        "10.0.0:4701",
        "10.0.0.1:65536",
        "10.0.0.1:+1",
        "fd00::1:4701",
        "[fd00::1%eth0]:1",
        "-m.example:1",
        "m example:1",
        "http://m1.example:80",
        "/ip4/10.0.0.1/tcp/1",
        "m1.example:1/path",
        "m\u{1b}[2J:1",
        &label,
        &name,
    ] {
        assert!(!is_address(bad), "{bad}");
    }
}
