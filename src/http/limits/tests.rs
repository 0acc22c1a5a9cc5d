//! Limits, in virtual time.

use axum::http::Request;

use super::*;

const NONE: Limits = Limits::concurrent(100);

fn limiter(limits: Limits) -> Limiter {
    Limiter::new(limits, ListenerMeter::new("test"))
}

async fn get(limiter: &Limiter, client: &str, len_bytes: usize) -> Response {
    let (head, ()) = Request::new(()).into_parts();
    let client = Client { address: client.parse().ok(), host: "", is_https: false };
    limiter.run(&head, &client, async { vec![7; len_bytes].into_response() }).await
}

#[tokio::test(start_paused = true)]
async fn a_request_holds_its_slot_until_its_body_is_dropped() {
    let limiter = limiter(Limits { requests: 3, client_requests: 2, ..NONE });
    let mut held = Vec::new();
    for client in ["2001:db8::1", "2001:db8::2", "2001:db8::3", "10.0.0.1", "10.0.0.2"] {
        held.push(get(&limiter, client, 1).await);
    }
    assert_eq!(
        held.iter().map(|it| it.status().as_u16()).collect::<Vec<_>>(),
        [200, 200, 429, 200, 429]
    );
    assert_eq!(held[2].headers()[RETRY_AFTER], "1");
    held.remove(0);
    assert_eq!(get(&limiter, "2001:db8::3", 1).await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_is_too_fast_may_go_on_a_second_later() {
    let limiter = limiter(Limits { client_rate: 2, ..NONE });
    for (client, status) in
        [("10.0.0.1", 200), ("10.0.0.1", 200), ("10.0.0.1", 429), ("10.0.0.2", 200)]
    {
        assert_eq!(get(&limiter, client, 1).await.status(), status);
    }
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(get(&limiter, "10.0.0.1", 1).await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn responses_share_the_bandwidth_and_stay_whole() {
    let (limiter, begun) = (limiter(Limits { bandwidth: 100_000, ..NONE }), Instant::now());
    let read = async |client| {
        axum::body::to_bytes(get(&limiter, client, 500_000).await.into_body(), usize::MAX)
            .await
            .unwrap()
    };
    let (one, other) = tokio::join!(read("10.0.0.1"), read("10.0.0.2"));
    assert!(one == other && one.len() == 500_000);
    assert_eq!(begun.elapsed().as_secs_f64().round(), 9.0, "the first second's worth goes at once");
}
