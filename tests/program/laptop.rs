//! HTTPS, contexts and `config set`.

use std::fs;

use ipfs_kit_launcher::without_settings;

use crate::harness::{Ended, KIT, Place, free_address, mode_of, read, text};

/// Runs a command without a data directory.
fn laptop(place: &Place, line: &str) -> Ended {
    let mut command = without_settings(KIT.as_ref());
    command.env("HOME", place.path("")).env_remove("XDG_CONFIG_HOME").current_dir(place.path(""));
    Ended::of(command.args(line.split(' ')).output().unwrap())
}

#[tokio::test]
async fn a_context_fails_over_to_an_https_endpoint_with_a_private_ca() {
    let place = Place::new();
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let pem = |label: &str, der: &[u8]| {
        format!(
            "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
            data_encoding::BASE64.encode(der)
        )
    };
    let ca = pem("CERTIFICATE", made.cert.der());
    let (certificate, key) = (
        place.file("ca", &ca),
        place.file("key", pem("PRIVATE KEY", &made.signing_key.serialize_der())),
    );
    let tls = [
        ("IPFS_KIT_API_TLS_CERTIFICATE", text(&certificate)),
        ("IPFS_KIT_API_TLS_KEY", text(&key)),
    ];
    let node = place.node_with("a", &[], &tls).await;
    let (url, dead) = (format!("https://{}", read(&node, "api.addr")), free_address());
    let works = |line: &str| {
        let ended = laptop(&place, line);
        assert!(ended.status.success(), "{line}: {ended:?}");
        ended.stdout
    };
    assert!(
        laptop(&place, &format!("--api {url} --token-file a/api.token status"))
            .stderr
            .contains("--ca-file")
    );
    works(&format!("--api {url} --token-file a/api.token --ca-file ca doctor"));
    assert!(
        !laptop(&place, &format!("--api https://{dead} --token-file a/api.token doctor"))
            .status
            .success()
    );

    works(&format!("context add prod https://{dead} {url} --token-file a/api.token --ca-file ca"));
    assert_eq!(mode_of(&place.path(".config/ipfs-kit/contexts/prod.json")), 0o600);
    works("context use prod");
    assert_eq!(works(&format!("cat {}", works("-q add ca").trim())), ca);
    assert!(laptop(&place, "config set zone a").stderr.contains("--context local"));
    assert!(laptop(&place, "--folder none status").stderr.contains("there is no node in"));
    works("context rm prod");
    assert!(laptop(&place, "status").stderr.contains("there is no node in"));
}

#[tokio::test]
async fn config_set_keeps_comments_and_says_when_it_applies() {
    let place = Place::new();
    let node = place.master("a").await;
    let file = place
        .file("a/config.yaml", "# mine\nzone: a # rack\nlabelz: 1\nstorage:\n  max: 1GiB # disk\n");
    node.says(&["config", "unset", "labelz"]).await;
    let said = node
        .json(&["config", "set", "zone", "b", "storage.max", "1GiB", "pins.replicas_max", "4"])
        .await;
    let restarts = said
        .as_array()
        .unwrap()
        .iter()
        .map(|it| (it["key"].as_str().unwrap(), it["restart"] == true));
    assert_eq!(
        Vec::from_iter(restarts),
        [("storage.max", false), ("pins.replicas_max", false), ("zone", true)]
    );
    node.says(&["config", "unset", "pins.replicas_max"]).await;
    for wrong in
        [["storage.max", "much"], ["zonne", "c"], ["cluster.lease", "1s"], ["api.tls_key", "/none"]]
    {
        let ended =
            node.run(&[&["config", "set", "api.listen", "127.0.0.1:0"], &wrong[..]].concat()).await;
        assert!(ended.stderr.contains("E_CONFIG") && ended.stderr.contains(wrong[0]), "{ended:?}");
    }
    assert_eq!(
        fs::read_to_string(file).unwrap(),
        "# mine\nzone: \"b\" # rack\nstorage:\n  max: \"1GiB\" # disk\n\npins:\n"
    );
}
