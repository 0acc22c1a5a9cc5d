//! Hosts and paths, and where they lead.

use axum::http::Request;

use super::*;

const V0: &str = "QmVTF1yEejXd9iMgoRTFDxBv7HAz9kuZcQNBzHrceuK9HR";
const V1: &str = "bafybeidjwik6im54nrpfg7osdvmx7zojl5oaxqel5cmsz46iuelwf5acja";

fn routed(host: &str, target: &str) -> Route {
    let (head, ()) = Request::get(target).body(()).unwrap().into_parts();
    let client = Client { address: None, host, is_https: false };
    route(&["localhost".into()], &client, &Asked::new(&head)).unwrap()
}

#[test]
fn a_gateway_host_sends_each_root_to_an_origin_of_its_own() {
    let moved = |url: String| Route::Moved(url);
    assert_eq!(
        routed("localhost:8080", &format!("/ipfs/{V0}")),
        moved(format!("http://{V1}.ipfs.localhost:8080/"))
    );
    assert_eq!(
        routed("LOCALHOST", "/ipns/a-b.example/x%20y?q=%2F"),
        moved("http://a--b-example.ipns.localhost/x%20y?q=%2F".into())
    );
}

#[test]
fn a_subdomain_serves_only_its_own_root() {
    let site = || Site::Subdomain { gateway: "localhost".into() };
    let other = format!("/ipfs/{V0}");
    assert_eq!(
        routed(&format!("{V1}.ipfs.localhost"), &other),
        Route::Below(site(), format!("/ipfs/{V1}"))
    );
    assert_eq!(
        routed("a--b-example.ipns.localhost", &other),
        Route::Below(site(), "/ipns/a-b.example".into())
    );
}

#[test]
fn addresses_are_path_gateways_and_other_names_may_be_dnslinks() {
    assert_eq!(
        [routed("127.0.0.1:80", "/"), routed("[::1]:80", "/"), routed("", "/")],
        [Route::Path, Route::Path, Route::Path]
    );
    assert_eq!(routed("x.ipfs.notlocalhost", "/"), Route::Unknown("x.ipfs.notlocalhost".into()));
}
