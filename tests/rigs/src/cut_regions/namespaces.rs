//! Network namespaces, so that cuts cannot harm the machine.
//!
//! The driver starts itself again in an unnamed network namespace and an unnamed mount namespace.
//! The kernel removes both when their last process ends, however it ended. All links, routes and
//! named namespaces inside go with them.

use std::fmt;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};

/// The subcommand of the driver inside its namespaces.
pub(super) const INSIDE: &str = "inside";

/// The exit code when networks cannot be cut here, so that nothing was tried.
const NOT_TRIED: u8 = 2;

/// The reason why networks cannot be cut here.
#[derive(Debug)]
pub(super) struct Unsupported(pub(super) String);

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "cut_regions did NOT run, and no network was cut: {}",
            self.0
        )
    }
}

impl Unsupported {
    /// Prints the reason.
    pub(super) fn report(&self) -> ExitCode {
        eprintln!("{self}");
        ExitCode::from(NOT_TRIED)
    }
}

/// Replaces this process by the driver inside its namespaces. Returns only when that is impossible.
pub(super) fn start_inside(options: &[&str]) -> ExitCode {
    let unsupported = lacking().unwrap_or_else(|| become_inside(options));
    unsupported.report()
}

fn become_inside(options: &[&str]) -> Unsupported {
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return Unsupported(format!("the path of this program is unknown: {error}")),
    };
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--mount", "--"]).arg(program);
    Unsupported(unshare.arg(INSIDE).args(options).exec().to_string())
}

fn lacking() -> Option<Unsupported> {
    if !rustix::process::geteuid().is_root() {
        return Some(Unsupported(
            "it needs root, to make network namespaces".to_owned(),
        ));
    }
    let needs = [
        (&["ip", "-V"][..], "it needs iproute2"),
        (&["nsenter", "--version"], "it needs util-linux"),
        (&["named", "-V"], "it needs bind9"),
        (&["dnsmasq", "--version"], "it needs dnsmasq-base"),
        (
            &["unshare", "--net", "--mount", "true"],
            "it cannot make namespaces here",
        ),
    ];
    needs.iter().find_map(|(command, need)| {
        let [program, arguments @ ..] = command else {
            return None;
        };
        let ran = Command::new(program)
            .args(arguments)
            .stdin(Stdio::null())
            .output();
        match ran {
            Ok(output) if output.status.success() => None,
            Ok(output) => Some(Unsupported(format!(
                "{need}: {}",
                String::from_utf8_lossy(&output.stderr).trim()
            ))),
            Err(error) => Some(Unsupported(format!("{need}: {program}: {error}"))),
        }
    })
}
