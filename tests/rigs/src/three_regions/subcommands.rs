//! The processes that the driver starts. Each is one future that ends with an exit code.

use std::net::SocketAddr;
use std::process::ExitCode;

use super::args::NodeArgs;
use super::ledger::{self, LEDGER, Totals};
use super::node::{DriverLink, Ended};
use super::protocol::{Line, Order};
use crate::testbed::process::die_with_the_parent;
use crate::testbed::protocol::Output;
use crate::testbed::stdio::{self, Orders, Reports};

/// Runs a node until the driver tells it to leave.
pub async fn node(
    arguments: NodeArgs,
    program: impl AsyncFnOnce(NodeArgs, DriverLink) -> Ended,
) -> ExitCode {
    run(async |lines| {
        let driver = DriverLink::new(&arguments.name, lines)?;
        program(arguments, driver).await
    })
    .await
}

/// Runs the ledger until the driver tells it to leave.
pub async fn ledger(listen: SocketAddr) -> ExitCode {
    run(async |lines| be_the_ledger(listen, &lines).await).await
}

async fn be_the_ledger(listen: SocketAddr, lines: &Reports<Line>) -> Ended {
    let (system, _listener) = ledger::open(listen).await?;
    lines.send(Output::Ready).await?;
    let mut orders = Orders::open();
    while !matches!(orders.next().await, None | Some((_, Order::Leave))) {}
    if let Some(ledger) = system.whereis(LEDGER) {
        let Totals { kept, lost, .. } = ledger.totals().await?;
        let totals = Line::Totals { kept, lost };
        lines.send(Output::Report(totals)).await?;
    }
    Ok(system.shutdown().await?)
}

async fn run(process: impl AsyncFnOnce(Reports<Line>) -> Ended) -> ExitCode {
    stdio::log_to_stderr();
    let (lines, written) = stdio::open_stdout();
    let ended = match die_with_the_parent() {
        Ok(()) => process(lines.clone()).await,
        Err(error) => Err(error.into()),
    };
    let code = match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "this process failed");
            // Fails only when the driver is gone.
            let _gone = lines.send(Output::Failed(error.to_string())).await;
            ExitCode::FAILURE
        }
    };
    drop(lines);
    let _written = written.await;
    code
}
