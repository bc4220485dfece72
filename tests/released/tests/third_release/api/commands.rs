//! The new subcommands and flags of the command `quorate`, which the scripts of operators use.

use std::io;

use quorate_regions::cli::{self, Exit};

const COMMANDS: &[&str] = &[
    "keys carts@eu",
    "state billing",
    "state carts ann --table lines --limit 5",
    "restart carts ann",
    "cancel-reminder carts ann warn",
    "forget carts ann --yes",
    "drop-message billing 7",
    "drop-message carts ann 7",
    "backup none/file --name carts --key ann --key bob --max-rate 0",
    "backup none/file --global --place eu --region east --skip carts",
    "backup none/file --all-regions --exact --pause-limit 1s",
    "verify none/file",
    "export none/file --name carts --key ann --skip billing",
    "restore none/file --name carts --key ann --force --dry-run --overdue run --unsent run",
    "restore none/file --name carts --replace --prune --undo none/undo --drop-reminder warn",
    "restore none/file --all --skip carts --overdue drop --unsent drop",
    "restore none/file --all --region east=west --rename carts=baskets",
];

#[tokio::test]
async fn every_command_line_is_understood() {
    // The files are missing, so a command that is understood fails before it does anything.
    let run = async |command: &str| {
        let line = ["quorate", "--config", "none.toml"].into_iter();
        let line = line.chain(command.split(' ')).map(Into::into);
        cli::run(line, &mut io::sink(), false).await
    };
    for command in COMMANDS {
        assert_eq!(run(command).await, Exit::Problem, "{command}");
    }
    assert_eq!(run("verify none/file --no-such-flag").await, Exit::Usage);
}
