//! TLS connections beside the swarm: used where they can be, refused to everybody else.

use bytes::Bytes;

use super::*;
use crate::calls;
use crate::tls::{self, pool::TlsPool};

fn bulk_call(caller: &Node, callee: &Node, request: &str) -> JoinHandle<Result<Bytes, CallError>> {
    let (net, peer, request) = (caller.net.clone(), callee.key, Bytes::from(request.to_owned()));
    tokio::spawn(async move { net.call(peer, CallClass::Bulk, request, 1 << 20).await })
}

async fn answer(callee: &mut Node, response: impl Into<Bytes>) -> InboundCall {
    let mut call = callee.until_call().await;
    let (unused, _) = calls::Reply::new(tokio::time::Instant::now());
    std::mem::replace(&mut call.reply, unused).send(response.into()).unwrap();
    call
}

fn idle(caller: &Node, callee: &Node) -> usize {
    caller.net.shared.links.get(&callee.key).unwrap().tls.idle_count()
}

/// A key's own TLS connections to a node, as a program of its own would make them.
fn connections_of(seed: u8, to: &Node, expected: PeerKey) -> TlsPool {
    let identity = tls::Identity::new(&Keypair::from_seed([seed; 32])).unwrap();
    TlsPool::new(&identity, expected, vec![to.addr()])
}

/// Whether a call over a connection is answered; the node must hear of no other call.
async fn is_served(connections: &TlsPool, node: &mut Node) -> bool {
    let Some(mut stream) = connections.connection().await else { return false };
    let request = calls::Request {
        class: CallClass::Bulk,
        payload: "let me in".into(),
        max_response_bytes: 100,
        deadline: PATIENCE,
    };
    let exchange = calls::exchange(&mut stream, &request, PATIENCE, PATIENCE);
    tokio::select! {
        biased;
        result = exchange => result.is_ok(),
        _ = node.until_call() => true,
    }
}

#[tokio::test]
async fn bulk_calls_share_connections_of_their_own() {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    for round in 0..3 {
        let response: Bytes = vec![round; 1 << 20].into();
        let called = bulk_call(&first, &second, "large");
        let heard = answer(&mut second, response.clone()).await;
        assert_eq!((heard.from, &heard.request[..]), (first.key, &b"large"[..]));
        assert_eq!(called.await.unwrap().unwrap(), response);
        assert_eq!(idle(&first, &second), 1, "the connection waits for the next call");
    }
    // Two at once need two.
    let (one, two) = (bulk_call(&first, &second, "one"), bulk_call(&first, &second, "two"));
    let (first_call, second_call) = (second.until_call().await, second.until_call().await);
    first_call.reply.send("x".into()).unwrap();
    second_call.reply.send("x".into()).unwrap();
    one.await.unwrap().unwrap();
    two.await.unwrap().unwrap();
    assert_eq!(idle(&first, &second), 2);
    first.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn an_unanswered_or_cancelled_call_costs_its_connection_only() {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    let dropped = bulk_call(&first, &second, "dropped");
    drop(second.until_call().await);
    assert_eq!(dropped.await.unwrap(), Err(CallError::Unanswered));
    assert_eq!(idle(&first, &second), 0);

    let cancelled = bulk_call(&first, &second, "cancelled");
    let mut call = second.until_call().await;
    cancelled.abort();
    timeout(PATIENCE, call.reply.cancelled()).await.unwrap();

    let fine = bulk_call(&first, &second, "fine");
    answer(&mut second, "yes").await;
    assert_eq!(fine.await.unwrap().unwrap(), "yes");
    assert_eq!(idle(&first, &second), 1);
}

#[tokio::test]
async fn where_no_connection_can_be_made_bulk_calls_take_the_swarm() {
    let [mut first, mut second] = start_all().await;
    introduce_unreachable(&mut first, &mut second).await;
    let called = bulk_call(&first, &second, "large");
    answer(&mut second, "over the swarm").await;
    assert_eq!(called.await.unwrap().unwrap(), "over the swarm");
    assert_eq!(idle(&first, &second), 0);
}

#[tokio::test]
async fn only_connected_members_are_served() {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    let (member, stranger) = (1, 99);
    assert!(is_served(&connections_of(member, &second, second.key), &mut second).await);
    let refused = [
        ("a stranger", connections_of(stranger, &second, second.key)),
        ("for somebody else", connections_of(member, &second, first.key)),
    ];
    for (who, connections) in refused {
        assert!(!is_served(&connections, &mut second).await, "{who} was served");
    }
}

#[tokio::test]
async fn removal_ends_the_connections_of_a_member() {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    let member = connections_of(1, &second, second.key);
    let mut open = member.connection().await.unwrap();
    let request = calls::Request {
        class: CallClass::Bulk,
        payload: "wait".into(),
        max_response_bytes: 100,
        deadline: PATIENCE,
    };
    let call = calls::exchange(&mut open, &request, PATIENCE, PATIENCE);
    let removal = async {
        let mut call = second.until_call().await;
        register(&second, &[]).await;
        timeout(PATIENCE, call.reply.cancelled()).await.unwrap();
    };
    let (answered, ()) = tokio::join!(call, removal);
    assert!(matches!(answered, Err(CallError::Lost { .. })), "{answered:?}");
    second.until_down(first.key).await;
    assert!(!is_served(&member, &mut second).await);
}

#[tokio::test]
async fn what_is_no_tls_after_its_first_byte_is_dropped() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    let addr = second.addr();
    let mut socket =
        tokio::net::TcpStream::connect((addr.ip().unwrap(), addr.port())).await.unwrap();
    socket.write_all(&[22; 64]).await.unwrap();
    let mut rest = Vec::new();
    // A reset says the same.
    let ended = timeout(PATIENCE, socket.read_to_end(&mut rest)).await;
    assert!(ended.is_ok(), "it is still open");
    let fine = bulk_call(&first, &second, "fine");
    answer(&mut second, "yes").await;
    assert_eq!(fine.await.unwrap().unwrap(), "yes");
}

#[tokio::test]
async fn whoever_listens_on_the_way_reads_nothing_of_the_cluster() {
    use tokio::io::AsyncReadExt;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().into();
    let identity = tls::Identity::new(&Keypair::from_seed([1; 32])).unwrap();
    let pool = TlsPool::new(&identity, Keypair::from_seed([2; 32]).peer_key(), vec![addr]);
    let dialling = tokio::spawn(async move { pool.connection().await.is_some() });
    let (mut socket, _) = timeout(PATIENCE, listener.accept()).await.unwrap().unwrap();
    let mut record = vec![0; 5];
    socket.read_exact(&mut record).await.unwrap();
    let len = usize::from(u16::from_be_bytes([record[3], record[4]]));
    let mut hello = vec![0; len];
    socket.read_exact(&mut hello).await.unwrap();
    drop(socket);
    assert!(!dialling.await.unwrap());
    let name = b"/ipfs-kit/bulk/";
    assert!(hello.windows(name.len()).any(|part| part == name), "it is the hello");
    for told in [&CLUSTER.0[..], CLUSTER.to_string().as_bytes(), b"member"] {
        assert!(!hello.windows(told.len()).any(|part| part == told), "{told:?}");
    }
}

#[tokio::test]
async fn strangers_that_begin_and_say_no_more_keep_no_member_out() {
    use tokio::io::AsyncWriteExt;
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    let to = std::net::SocketAddr::new(second.addr().ip().unwrap(), second.addr().port());
    let mut silent = Vec::new();
    for at in 0..120 {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(format!("127.0.1.{}:0", 1 + at % 20).parse().unwrap()).unwrap();
        let mut socket = socket.connect(to).await.unwrap();
        socket.write_all(&[22]).await.unwrap();
        silent.push(socket);
    }
    let called = bulk_call(&first, &second, "large");
    answer(&mut second, "here").await;
    assert_eq!(called.await.unwrap().unwrap(), "here");
    assert_eq!(idle(&first, &second), 1, "it had a connection of its own");
    drop(silent);
}

#[tokio::test]
async fn a_call_beside_the_swarm_keeps_an_on_demand_link() {
    let mut impatient = config(1);
    impatient.timing.idle_ms = 2_000;
    // Among so few, every link would be kept for the mesh.
    impatient.gossip = GossipMode::Disabled;
    let mut first = start(impatient).await;
    let (mut used, unused) = (start(config(2)).await, start(config(3)).await);
    register(&first, &[used.entry(Link::OnDemand), unused.entry(Link::OnDemand)]).await;
    for other in [&used, &unused] {
        register(other, &[first.entry(Link::OnDemand)]).await;
    }
    // On a busy machine the link may be idle for long enough before the call has begun.
    let (called, call) = loop {
        first.net.connect(used.key).await.unwrap();
        used.until_up(first.key).await;
        let mut called = bulk_call(&first, &used, "long");
        tokio::select! {
            biased;
            call = used.until_call() => break (called, call),
            _ = &mut called => {}
        }
    };
    // Twice, so that the link in use is well past the same time.
    for _ in 0..2 {
        first.net.connect(unused.key).await.unwrap();
        first.until_down(unused.key).await;
    }
    call.reply.send("done".into()).unwrap();
    assert_eq!(called.await.unwrap().unwrap(), "done");
}
