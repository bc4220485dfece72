//! The part of `quorate check` that says who may do what, and warns of unrestricted access.

use std::io;
use std::path::Path;

use crate::access::{AccessFile, LoadedToken, matches_dns_name};
use crate::config::{AdminConfig, Config, TlsConfig};
use crate::terminal::Printer;

/// Reads the access file. If the file cannot be read, returns `Ok(Err(_))`. The caller prints that
/// as a mere warning, because the file may exist only on the nodes.
///
/// # Errors
///
/// The mistake in the file.
pub(super) fn read_file(config: &Config) -> Result<io::Result<AccessFile>, String> {
    let Some(path) = config.cluster.access_file.as_deref() else {
        return Ok(Ok(AccessFile::default()));
    };
    match std::fs::read_to_string(path).map(|it| AccessFile::parse(&it)) {
        Ok(Ok(file)) => check_tokens(config, &file).map(|()| Ok(file)),
        Ok(Err(why)) => Err(format!("{}: {why}", path.display())),
        Err(error) => Ok(Err(error)),
    }
}

/// Fails for a token that the node would refuse because its HTTP interface lacks TLS.
fn check_tokens(config: &Config, file: &AccessFile) -> Result<(), String> {
    if config.has_unencrypted_http() {
        for (name, token) in file.tokens.iter().filter(|it| !file.has_revoked(it.0)) {
            (token.check_unencrypted()).map_err(|why| format!("the token `{name}`: {why}"))?;
        }
    }
    Ok(())
}

pub(super) fn check(config: &Config, read: io::Result<AccessFile>, printer: &mut Printer<'_>) {
    let (mut rows, mut warnings) = (Vec::new(), Vec::new());
    let mut allow = |who: &str, role: &str| rows.push([who.to_owned(), role.to_owned()]);
    let has_file = config.cluster.access_file.is_some();
    match config.tls {
        None => {
            allow("each process on a node's machine", "operator");
            warnings
                .push("without [tls], nobody is checked; that suits development only".to_owned());
        }
        Some(TlsConfig::Secret { .. }) => {
            allow("the secret", "node and operator");
            allow("a credential from `quorate issue`", "its own");
            if !has_file {
                warnings
                    .push("without cluster.access_file, no credential can be revoked".to_owned());
            }
        }
        Some(TlsConfig::Files { .. }) => {
            allow(
                "a certificate with a name in tls_names",
                "node and operator",
            );
        }
    }
    if let Some(admin) = &config.admin {
        check_http(config, admin, &mut allow, &mut warnings);
    }
    let mut file = AccessFile::default();
    if let Some(path) = config.cluster.access_file.as_deref() {
        match read {
            Ok(found) => file = found,
            Err(error) => warnings.push(unchecked(path, &error)),
        }
        LoadedToken::read_all(
            &file,
            path,
            config.has_unencrypted_http(),
            &[],
            &mut warnings,
        );
        warnings.extend(file.doubts());
    }
    warnings.extend(missing_files(config));
    for (pattern, grant) in &file.certificates {
        allow(&format!("the certificate {pattern}"), &grant.to_string());
        warnings.extend(useless_entry(config, pattern));
    }
    for (name, token) in file.tokens.iter().filter(|it| !file.has_revoked(it.0)) {
        allow(&format!("the HTTP token {name}"), token.role.as_str());
    }
    for name in &file.revoked {
        allow(name, "revoked");
    }
    printer.line("");
    printer.table(["WHO", "ROLE"], &rows);
    printer.line("");
    for warning in warnings {
        printer.line(format_args!("Warning: {warning}."));
    }
}

/// Returns a warning for each secret, certificate and key that cannot be read on this machine.
fn missing_files(config: &Config) -> impl Iterator<Item = String> {
    let mut paths = match &config.tls {
        None => Vec::new(),
        Some(TlsConfig::Secret { secret_file }) => vec![secret_file],
        Some(TlsConfig::Files { ca, cert, key }) => vec![ca, cert, key],
    };
    paths.extend(
        (config.admin.iter())
            .filter_map(AdminConfig::tls_files)
            .flat_map(|(cert, key)| [cert, key]),
    );
    (paths.into_iter()).filter_map(|it| Some(unchecked(it, &std::fs::File::open(it).err()?)))
}

fn unchecked(path: &Path, error: &io::Error) -> String {
    format!(
        "{} was not checked, and a node needs it: {error}",
        path.display()
    )
}

fn check_http(
    config: &Config,
    admin: &AdminConfig,
    allow: &mut impl FnMut(&str, &str),
    warnings: &mut Vec<String>,
) {
    const READ_ONLY: &str = "viewer, who also sees keys";
    if admin.token_file.is_some() {
        allow(
            "the HTTP token of admin.token_file",
            if admin.write { "operator" } else { READ_ONLY },
        );
        warnings.push("the token of admin.token_file has no name in the audit log; give each user a token in cluster.access_file instead".to_owned());
    } else if config.cluster.access_file.is_none() {
        allow("each HTTP request from a node's machine", READ_ONLY);
    }
    if config.has_unencrypted_http() {
        warnings.push("HTTP tokens and answers cross the network unencrypted; set `cert` and `key` in [admin]".to_owned());
    }
}

/// Returns a warning if an entry of `[certificates]` does not limit the rights of its certificates.
fn useless_entry(config: &Config, pattern: &str) -> Option<String> {
    let mut of_nodes = config.regions.values().flat_map(|it| &it.tls_names);
    let overlaps = |it: &&String| matches_dns_name(it, pattern) || matches_dns_name(pattern, it);
    let why = match (&config.tls, of_nodes.find(overlaps)) {
        (Some(TlsConfig::Files { .. }), None) => return None,
        (Some(TlsConfig::Files { .. }), Some(it)) => {
            format!("a certificate for {it} is that of a node")
        }
        _ => "it needs tls.ca".to_owned(),
    };
    Some(format!(
        "[certificates.{pattern:?}] limits nothing, because {why}"
    ))
}
