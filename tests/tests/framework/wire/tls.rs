//! Sessions over mutual TLS: who gets in, who does not, and what each end hears of it.

use std::net::{Ipv4Addr, SocketAddr};

use quorate::prelude::*;
use quorate::remote::{
    ConnectError, ConnectOptions, HelloError, ListenOptions, Listener, Peer, PeerCheck, Pem, Tls,
    TlsError,
};
use quorate::testing::wait_for;
use tests::PATIENCE;
use tests::authority::Authority;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const SAFE: Name<Safe> = Name::new("safe");

/// Repeats what it is told.
#[actor]
#[derive(Default)]
struct Safe;

#[actor]
impl Safe {
    pub fn repeat(&mut self, text: String) -> String {
        text
    }

    /// Returns the name of the node that asks.
    pub fn caller(&mut self, reply: ReplyPort<String>) {
        let node = reply.peer().map(|node| node.name.to_string());
        reply.send(node.unwrap_or_default());
    }
}

/// Starts a node with the actor `safe`.
async fn serve(options: ListenOptions) -> (System, Listener) {
    let server = System::new("server");
    let safe = server.spawn(Safe::spec().name(SAFE)).await;
    let caller = safe.expect("the name is free").caller().await;
    assert_eq!(caller.expect("an answer"), "", "a caller on the same node");
    let listener = Listener::bind_with(LOOPBACK, options)
        .await
        .expect("loopback");
    listener.serve("app", &server).expect("the label is free");
    (server, listener)
}

async fn connect(to: SocketAddr, tls: Option<Tls>) -> Result<Peer, ConnectError> {
    let mut options = ConnectOptions::new("shop", "app");
    if let Some(tls) = tls {
        options = options.tls(tls);
    }
    System::new("client").connect(to, options).await
}

fn listen(tls: Tls) -> ListenOptions {
    ListenOptions::cluster("shop").tls(tls)
}

/// Returns the reason for which one end did not accept the other's certificate.
fn reason(connected: Result<Peer, ConnectError>) -> String {
    match connected {
        Err(ConnectError::Untrusted { reason, .. }) => reason,
        other => panic!("expected `Untrusted`: {other:?}"),
    }
}

#[tokio::test]
async fn two_nodes_with_certificates_of_one_authority_talk() {
    let authority = Authority::generate();
    let (_server, listener) = serve(listen(authority.tls("a.shop"))).await;
    let peer = connect(listener.local_addr(), Some(authority.tls("b.shop")))
        .await
        .unwrap();
    let safe = peer.lookup(SAFE).await.unwrap();
    // More than TLS and the socket take at once.
    let long = "0123456789".repeat(200_000);
    assert_eq!(safe.repeat(long.clone()).await.unwrap(), long);
}

#[tokio::test]
async fn a_certificate_of_another_authority_is_refused_and_both_ends_say_why() {
    let (ours, theirs) = (Authority::generate(), Authority::generate());
    let (_server, listener) = serve(listen(ours.tls("a.shop"))).await;
    let refused = reason(connect(listener.local_addr(), Some(theirs.tls("b.shop"))).await);
    assert!(
        refused.contains("from an authority, or a secret, that this end does not accept"),
        "{refused}"
    );
}

#[tokio::test]
async fn the_error_names_the_node_whose_certificate_is_refused() {
    let (ours, theirs) = (Authority::generate(), Authority::generate());
    let (_server, listener) = serve(listen(theirs.tls("a.shop"))).await;
    let refused = reason(connect(listener.local_addr(), Some(ours.tls("b.shop"))).await);
    assert!(refused.contains("a.shop"), "{refused}");
}

#[tokio::test]
async fn a_node_that_is_refused_again_and_again_is_logged_once_with_its_name() {
    if run_alone(a_node_that_is_refused_again_and_again_is_logged_once_with_its_name) {
        return;
    }
    let (log, _guard) = LogCapture::install(tracing::Level::WARN);
    let authority = Authority::generate();
    let options = ListenOptions::cluster("bank").tls(authority.tls("a.bank"));
    let (_server, listener) = serve(options).await;
    let expired = authority.tls_until("b.shop", 2001);
    for tls in [&expired, &authority.tls("c.shop")].repeat(5) {
        let refused = connect(listener.local_addr(), Some(tls.clone())).await;
        assert!(refused.is_err());
    }
    let lines = log.take();
    assert_eq!(lines.len(), 2, "{lines:#?}");
    assert!(lines[0].contains("b.shop"), "{lines:#?}");
    assert!(lines[1].contains(r#"node="client""#), "{lines:#?}");

    tokio::time::pause();
    tokio::time::advance(Duration::from_mins(10)).await;
    tokio::time::resume();
    assert!(connect(listener.local_addr(), Some(expired)).await.is_err());
    let lines = log.take();
    assert!(lines[0].contains("times=5"), "{lines:#?}");
}

#[tokio::test]
async fn an_expired_certificate_is_refused() {
    let authority = Authority::generate();
    let (_server, listener) = serve(listen(authority.tls("a.shop"))).await;
    let expired = authority.tls_until("b.shop", 2001);
    let refused = reason(connect(listener.local_addr(), Some(expired)).await);
    assert!(
        refused.contains("this end's certificate has expired"),
        "{refused}"
    );

    let (_server, listener) = serve(listen(authority.tls_until("a.shop", 2001))).await;
    let refused = reason(connect(listener.local_addr(), Some(authority.tls("b.shop"))).await);
    assert!(
        refused.contains("the other end's certificate has expired"),
        "{refused}"
    );
}

#[tokio::test]
async fn a_node_without_certificates_and_one_with_them_do_not_talk() {
    let authority = Authority::generate();
    let (_server, with) = serve(listen(authority.tls("a.shop"))).await;
    assert!(connect(with.local_addr(), None).await.is_err());
    let (_server, without) = serve(ListenOptions::cluster("shop")).await;
    let refused = connect(without.local_addr(), Some(authority.tls("b.shop"))).await;
    let refused = refused.expect_err("they do not talk").to_string();
    assert!(refused.contains("does not speak TLS"), "{refused}");
}

#[tokio::test]
async fn a_listener_that_other_machines_reach_needs_certificates() {
    let everywhere = SocketAddr::from(([0, 0, 0, 0], 0));
    assert!(Listener::bind(everywhere).await.is_err());
    let authority = Authority::generate();
    Listener::bind_with(everywhere, listen(authority.tls("a.shop")))
        .await
        .unwrap();
}

#[tokio::test]
async fn the_check_sees_the_names_in_the_certificate() {
    let authority = Authority::generate();
    let check = PeerCheck::new(|peer| match &*peer.certificate_names {
        [name] if name == "door.shop" => Ok(()),
        names => Err(format!("`{}` is not on the list: {names:?}", peer.node)),
    });
    let (_server, listener) = serve(listen(authority.tls("a.shop")).peer_check(check)).await;

    let peer = connect(listener.local_addr(), Some(authority.tls("door.shop")))
        .await
        .unwrap();
    let safe = peer.lookup(SAFE).await.unwrap();
    assert_eq!(safe.caller().await.unwrap(), "client");

    let stranger = connect(listener.local_addr(), Some(authority.tls("other.shop"))).await;
    let Err(ConnectError::Refused {
        source: HelloError::Denied { reason },
        ..
    }) = stranger
    else {
        panic!("expected `Denied`: {stranger:?}");
    };
    assert_eq!(reason, "`client` is not on the list: [\"other.shop\"]");
}

#[tokio::test]
async fn replaced_certificates_close_the_sessions_of_those_who_are_not_trusted_any_more() {
    let (old, new) = (Authority::generate(), Authority::generate());
    let tls = old.tls("a.shop");
    let (_server, listener) = serve(listen(tls.clone())).await;
    let peer = connect(listener.local_addr(), Some(old.tls("b.shop")))
        .await
        .unwrap();
    peer.lookup(SAFE).await.unwrap();

    // With both authorities, all go on.
    let (certificate, key) = new.issue_until("a.shop", 4000);
    let replace = |authorities: String| {
        tls.replace(Pem {
            authorities: authorities.as_bytes(),
            certificate: certificate.as_bytes(),
            key: key.as_bytes(),
        })
    };
    replace(format!("{}{}", old.pem, new.pem)).unwrap();
    peer.lookup(SAFE).await.unwrap();
    connect(listener.local_addr(), Some(new.tls("c.shop")))
        .await
        .unwrap();
    let old_only = connect(listener.local_addr(), Some(old.tls("d.shop"))).await;
    assert!(reason(old_only).contains("authority"));

    replace(new.pem.clone()).unwrap();
    let closed = tokio::time::timeout(PATIENCE, peer.closed()).await.unwrap();
    assert!(
        closed.to_string().contains("do not accept the certificate"),
        "{closed}"
    );
    connect(listener.local_addr(), Some(new.tls("c.shop")))
        .await
        .unwrap();
}

#[test]
fn certificates_that_cannot_be_used_are_named() {
    let authority = Authority::generate();
    let (certificate, key) = authority.issue_until("a.shop", 4000);
    let (_, other_key) = authority.issue_until("b.shop", 4000);
    let new = |authorities: &str, certificate: &str, key: &str| {
        Tls::new(Pem {
            authorities: authorities.as_bytes(),
            certificate: certificate.as_bytes(),
            key: key.as_bytes(),
        })
        .unwrap_err()
    };
    assert!(matches!(
        new("", &certificate, &key),
        TlsError::Pem("the authorities", _)
    ));
    assert!(matches!(
        new(&authority.pem, &certificate, "key"),
        TlsError::Pem("the key", _)
    ));
    let mixed = new(&authority.pem, &certificate, &other_key);
    assert!(
        mixed
            .to_string()
            .contains("the key does not belong to the certificate"),
        "{mixed}"
    );
}

/// Forwards one connection, and returns all bytes that passed.
async fn eavesdrop(proxy: TcpListener, to: SocketAddr) -> Vec<u8> {
    let (near, _) = proxy.accept().await.unwrap();
    let far = TcpStream::connect(to).await.unwrap();
    let ((mut near_in, mut near_out), (mut far_in, mut far_out)) =
        (near.into_split(), far.into_split());
    let copy = async |from: &mut tokio::net::tcp::OwnedReadHalf,
                      to: &mut tokio::net::tcp::OwnedWriteHalf| {
        let (mut heard, mut buffer) = (Vec::new(), [0; 4096]);
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            heard.extend_from_slice(&buffer[..count]);
            to.write_all(&buffer[..count]).await.unwrap();
        }
        let _ = to.shutdown().await;
        heard
    };
    let (there, back) = tokio::join!(
        copy(&mut near_in, &mut far_out),
        copy(&mut far_in, &mut near_out)
    );
    [there, back].concat()
}

#[tokio::test]
async fn nothing_readable_travels() {
    let authority = Authority::generate();
    let has = |heard: &[u8], text: &str| {
        heard
            .windows(text.len())
            .any(|part| part == text.as_bytes())
    };
    for encrypted in [false, true] {
        let options = ListenOptions::cluster("shop");
        let (ours, theirs) = (authority.tls("a.shop"), authority.tls("b.shop"));
        let options = if encrypted {
            options.tls(ours)
        } else {
            options
        };
        let (_server, listener) = serve(options).await;
        let proxy = TcpListener::bind(LOOPBACK).await.unwrap();
        let at = proxy.local_addr().unwrap();
        let heard = tokio::spawn(eavesdrop(proxy, listener.local_addr()));
        let peer = connect(at, encrypted.then_some(theirs)).await.unwrap();
        let safe = peer.lookup(SAFE).await.unwrap();
        safe.repeat("the combination is 4711".to_owned())
            .await
            .unwrap();
        peer.close();
        let heard = heard.await.unwrap();
        // Without TLS they are there: the test can find them.
        for text in ["4711", "safe", "client", "b.shop"] {
            assert_eq!(has(&heard, text), !encrypted && text != "b.shop", "{text}");
        }
    }
}

#[tokio::test]
async fn a_connection_moves_to_the_runtime_of_the_system() {
    let authority = Authority::generate();
    let other = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let listener = {
        let options = listen(authority.tls("a.shop"));
        other
            .spawn(Listener::bind_with(LOOPBACK, options))
            .await
            .unwrap()
            .unwrap()
    };
    let server = System::new("server");
    server.spawn(Safe::spec().name(SAFE)).await.unwrap();
    listener.serve("app", &server).unwrap();
    let peer = connect(listener.local_addr(), Some(authority.tls("b.shop")))
        .await
        .unwrap();
    let safe = peer.lookup(SAFE).await.unwrap();
    drop(listener);
    // The session does not need the runtime that accepted it.
    other.shutdown_background();
    assert_eq!(safe.repeat("there".to_owned()).await.unwrap(), "there");
    peer.close();
    wait_for(peer.closed()).await;
}
