//! Sessions in a test with tokio's paused clock.

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use tests::PATIENCE;

#[test]
fn virtual_time_passes_beside_an_open_session_and_does_not_end_it() {
    let test = async {
        let (server, client) = (System::new("server"), System::new("client"));
        let options = ListenOptions::cluster("shop");
        let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), options).await?;
        listener.serve("app", &server)?;
        let options = ConnectOptions::new("shop", "app");
        let peer = client.connect(listener.local_addr(), options).await?;
        tokio::time::pause();
        tokio::time::sleep(Duration::from_mins(10)).await;
        Ok::<_, quorate::Error>(peer.is_up())
    };
    // A timeout on the paused clock would never end.
    let (tell, told) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let is_up = runtime.enable_all().build().unwrap().block_on(test);
        tell.send(is_up.unwrap())
    });
    assert_eq!(told.recv_timeout(PATIENCE), Ok(true));
}
