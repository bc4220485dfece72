//! ractor_cluster: a node server at each end, and a process group by which the actor is found. Its
//! queues have no bound, so casts never wait.

use std::net::SocketAddr;

use benches::remote::Transfer;
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort, call, cast, pg};
use ractor_cluster::{NodeServer, NodeServerMessage, RactorClusterMessage, client_connect};

use crate::{RETRY_PAUSE, RemoteAccounts, Totals};

const GROUP: &str = "accounts";

#[derive(Clone)]
pub struct Ractor(ActorRef<Entry>);

#[derive(RactorClusterMessage)]
enum Entry {
    Post(u64, u64, u64, u128),
    File(Vec<u8>),
    #[rpc]
    Ask(u64, u64, u64, u128, RpcReplyPort<u64>),
    #[rpc]
    Count(RpcReplyPort<u64>),
}

struct Accounts;

impl Actor for Accounts {
    type Msg = Entry;
    type State = Totals;
    type Arguments = ();

    async fn pre_start(&self, me: ActorRef<Entry>, (): ()) -> Result<Totals, ActorProcessingErr> {
        pg::join(GROUP.to_owned(), vec![me.get_cell()]);
        Ok(Totals::default())
    }

    async fn handle(
        &self,
        _: ActorRef<Entry>,
        entry: Entry,
        totals: &mut Totals,
    ) -> Result<(), ActorProcessingErr> {
        match entry {
            Entry::Post(_, _, amount, _) => drop(totals.post(amount)),
            Entry::File(document) => totals.file(&document),
            Entry::Ask(_, _, amount, _, reply) => reply.send(totals.post(amount))?,
            Entry::Count(reply) => reply.send(totals.count)?,
        }
        Ok(())
    }
}

async fn node(name: &str, addr: SocketAddr) -> ActorRef<NodeServerMessage> {
    let [cookie, name, host] = ["cookie", name, "localhost"].map(str::to_owned);
    let server = NodeServer::new(addr.port(), cookie, name, host, None, None);
    let started = Actor::spawn(None, server.with_listen_addr(addr.ip()), ()).await;
    started.expect("the node starts").0
}

fn fields(id: u64) -> (u64, u64, u64, u128) {
    let it = Transfer::new(id);
    (it.id, it.account, it.amount, u128::from_le_bytes(it.memo))
}

impl RemoteAccounts for Ractor {
    const NAME: &'static str = "ractor_cluster";
    const CASTERS: u64 = 1;

    async fn serve(addr: SocketAddr) {
        let started = Actor::spawn(None, Accounts, ()).await;
        started.expect("the accounts start");
        node("far", addr).await;
    }

    async fn connect(addr: SocketAddr) -> Self {
        let near = node("near", SocketAddr::new(addr.ip(), 0)).await;
        while client_connect(&near, addr).await.is_err() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        loop {
            if let Some(accounts) = pg::get_members(&GROUP.to_owned()).pop() {
                return Self(accounts.into());
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn cast(&self, id: u64) {
        let (id, account, amount, memo) = fields(id);
        cast!(self.0, Entry::Post(id, account, amount, memo)).expect("the accounts live");
    }

    async fn cast_long(&self, document: Vec<u8>) {
        cast!(self.0, Entry::File(document)).expect("the accounts live");
    }

    async fn call(&self, id: u64) {
        let (id, account, amount, memo) = fields(id);
        call!(self.0, Entry::Ask, id, account, amount, memo).expect("the accounts answer");
    }

    async fn count(&self) -> u64 {
        call!(self.0, Entry::Count).expect("the accounts answer")
    }
}
