//! `quorate issue`: writes a credential that the secret signs.

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use quorate::host::private_file;

use crate::access::{AccessFile, AccessRole, RoleGrant};
use crate::certificates::{ACTOR_NAME_BYTES_MAX, issue_credential};
use crate::config::{Config, NodeName, TlsConfig};
use crate::id::ResourceName;
use crate::os::wall_clock;

/// The longest validity of a credential, which is ten years.
const VALID_MAX: Duration = Duration::from_hours(3_653 * 24);
/// The most names of one client. Its certificate must fit into a handshake.
const NAMES_MAX: usize = 100;

#[derive(clap::Args)]
pub(super) struct IssueArguments {
    /// The name of the person or the program, for the audit log and for revoking the credential
    name: NodeName,
    /// The role
    #[arg(long, value_parser = AccessRole::ALL.map(AccessRole::as_str))]
    role: String,
    /// The names whose actors a client may call; NAME@PLACE stands for one place, and * for all
    #[arg(long, value_delimiter = ',', value_name = "NAME,..", value_parser = label)]
    names: Vec<String>,
    /// The time until the credential ends, such as 12h or 90d
    #[arg(long, value_name = "TIME", default_value = "90d", value_parser = humantime::parse_duration)]
    valid_for: Duration,
    /// The new file, or - for the standard output; the default is NAME.pem
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Returns the text to print: the credential, or the line that says where it was written.
pub(super) async fn issue(config: &Config, it: IssueArguments) -> Result<String, String> {
    let Some(TlsConfig::Secret { secret_file }) = &config.tls else {
        return Err("this file has no tls.secret_file; with your own authority, give certificates their roles in the access file".to_owned());
    };
    if it.valid_for > VALID_MAX || it.names.len() > NAMES_MAX {
        return Err(format!(
            "a credential holds for at most 10 years, and has at most {NAMES_MAX} names"
        ));
    }
    if it.valid_for.is_zero() {
        return Err(
            "such a credential would have expired already; give --valid-for a longer time"
                .to_owned(),
        );
    }
    let text =
        (config.cluster.access_file.as_deref()).and_then(|path| std::fs::read_to_string(path).ok());
    let file = text.and_then(|text| AccessFile::parse(&text).ok());
    if file.is_some_and(|file| file.has_revoked(it.name.as_str())) {
        return Err(format!(
            "the name {} is revoked; choose another one",
            it.name
        ));
    }
    let role = AccessRole::parse(&it.role).ok_or("there is no such role")?;
    let names = (!it.names.is_empty()).then(|| it.names.into_iter().collect());
    let (grant, end) = (
        RoleGrant::written(role, names)?,
        wall_clock::now() + it.valid_for,
    );
    let pem = issue_credential(
        secret_file,
        (&config.cluster.name, it.name.as_str()),
        &grant,
        end,
    );
    let pem = pem.await.map_err(|error| error.to_string())?;
    let (name, cluster, end) = (
        it.name,
        &config.cluster.name,
        humantime::format_rfc3339_seconds(end),
    );
    let facts = format!("{name} is {grant} in the cluster {cluster} until {end}");
    let path = it.out.unwrap_or_else(|| format!("{name}.pem").into());
    if path.as_os_str() == "-" {
        return Ok(format!("{facts}\n{}", pem.trim_end()));
    }
    let file = private_file().create_new(true).open(&path);
    let written = file.and_then(|mut it| write!(it, "{facts}\n{pem}"));
    written.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    Ok(format!("{}: {facts}", path.display()))
}

fn label(text: &str) -> Result<String, String> {
    if text == "*" {
        return Ok(text.to_owned());
    }
    if text.len() > ACTOR_NAME_BYTES_MAX {
        return Err(format!(
            "a certificate holds at most {ACTOR_NAME_BYTES_MAX} bytes of a name and its place; shorten the name or the place"
        ));
    }
    let mut parts = text.splitn(2, '@').map(ResourceName::new);
    let mistake = parts.find_map(Result::err);
    mistake.map_or_else(|| Ok(text.to_owned()), |it| Err(it.to_string()))
}
