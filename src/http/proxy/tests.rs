//! Whose headers are believed.

use super::*;

#[test]
fn only_addresses_in_a_trusted_range_are_proxies() {
    for (address, is_proxy) in [("10.1.2.3", true), ("10.2.0.1", false)] {
        let remote = Remote { address: address.parse().ok(), is_tls: false };
        let request =
            axum::http::Request::builder().header("x-forwarded-proto", "https").extension(remote);
        let (head, ()) = request.body(()).unwrap().into_parts();
        assert_eq!(client_of(&head, &["10.1.0.0/16".parse().unwrap()]).is_https, is_proxy);
    }
}
