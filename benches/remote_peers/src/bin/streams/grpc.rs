//! The stream as a server-streaming call of tonic. The calls are those that tonic's generated code
//! makes, so no `protoc` is needed.
//!
//! tonic polls the source itself, without a channel, and so packs many items into each write.

use std::convert::Infallible;
use std::future::ready;
use std::net::Ipv4Addr;
use std::time::Duration;

use benches::runtime;
use futures_util::StreamExt as _;
use http::uri::PathAndQuery;
use tokio::runtime::Runtime;
use tonic::body::Body;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Channel, Server};
use tonic::{Request, Response, Status, client, server};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::{Item, source, time_stream};

/// The window of HTTP/2, which is as large as the largest window of Quorate.
const WINDOW_BYTES: u32 = 4 << 20;
/// The longest frame of HTTP/2, which is about as long as a batch of Quorate.
const FRAME_BYTES: u32 = 64 << 10;

#[derive(prost::Message)]
struct Query {
    #[prost(uint64, tag = "1")]
    count: u64,
    #[prost(string, tag = "2")]
    text: String,
}

pub(crate) struct Ends {
    channel: Channel,
    near: Runtime,
    _far: Runtime,
}

impl Ends {
    pub(crate) fn open() -> Self {
        let (near, far) = (runtime(1), runtime(1));
        let incoming = far.block_on(async { TcpIncoming::bind((Ipv4Addr::LOCALHOST, 0).into()) });
        let incoming = incoming.expect("a port is free").with_nodelay(Some(true));
        let addr = incoming.local_addr().expect("the port is bound");
        far.spawn(Server::builder().serve_with_incoming(service_fn(answer), incoming));
        let endpoint = Channel::from_shared(format!("http://{addr}"))
            .expect("the address is valid")
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES);
        Self {
            channel: near.block_on(endpoint.connect()).expect("far listens"),
            near,
            _far: far,
        }
    }

    pub(crate) fn run(&self, count: u64, bytes: usize) -> Duration {
        let mut client = client::Grpc::new(self.channel.clone());
        time_stream(&self.near, count, bytes, async move {
            let (path, text) = (PathAndQuery::from_static("/Feed/Items"), "x".repeat(bytes));
            let (query, codec) = (Query { count, text }, ProstCodec::<Query, Item>::default());
            client.ready().await.expect("the connection is open");
            let response = client.server_streaming(Request::new(query), path, codec);
            response.await.expect("the feed answers").into_inner()
        })
    }
}

async fn answer(request: http::Request<Body>) -> Result<http::Response<Body>, Infallible> {
    let items = service_fn(|query: Request<Query>| {
        let Query { count, text } = query.into_inner();
        let items = source(count, text).map(Ok::<_, Status>);
        ready(Ok(Response::new(items)))
    });
    let mut server = server::Grpc::new(ProstCodec::<Item, Query>::default());
    Ok(server.server_streaming(items, request).await)
}
