//! One node of the chat. It reads `regions.toml` in its working directory.

use quorate_regions::prelude::*;
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> Result<(), MainError> {
    tracing_subscriber::fmt().with_ansi(false).init();
    // Lets `cargo run` find the configuration from any folder of a workspace.
    if let Ok(package) = std::env::var("CARGO_MANIFEST_DIR") {
        std::env::set_current_dir(package)?;
    }
    let node = Cluster::builder(Config::load("regions.toml")?);
    let cluster = chat::actors(node).join().await?;

    let address = std::env::var("CHAT_LISTEN").unwrap_or_else(|_| "127.0.0.1:8090".to_owned());
    let server = axum::serve(TcpListener::bind(address).await?, chat::routes(&cluster));
    println!("The chat is at http://{}/", server.local_addr()?);
    cluster
        .serve(|stopping| server.with_graceful_shutdown(stopping))
        .await?;
    Ok(())
}
