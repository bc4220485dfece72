//! Reads the files of `[postgres]`, and decides whether a connection needs TLS.

use std::net::IpAddr;

use tokio::task::AbortHandle;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::{Client, Config, NoTls};

use crate::config::PostgresConfig;

use super::error::DatabaseError;
use super::tls::DatabaseTls;

/// The address of the database, and the means to connect to it.
pub(super) struct DatabaseEndpoint {
    url: Config,
    tls: Option<DatabaseTls>,
}

impl DatabaseEndpoint {
    /// Reads the URL and the authorities. It blocks.
    pub(super) fn read(section: &PostgresConfig) -> Result<Self, String> {
        let file = section.url_file.display();
        let text = std::fs::read_to_string(&section.url_file);
        let text = text.map_err(|error| format!("cannot read the url_file {file}: {error}"))?;
        let url = parse(&text, section.ca.is_some());
        let url = url.map_err(|why| format!("the URL in {file} {why}"))?;
        let tls = section.ca.as_deref().map(|ca| {
            let tls = DatabaseTls::read(ca);
            tls.map_err(|error| format!("cannot read the ca {}: {error}", ca.display()))
        });
        let tls = tls.transpose()?;
        Ok(Self { url, tls })
    }

    /// Returns a new client, and the task that owns its socket.
    pub(super) async fn connect(self) -> Result<(Client, AbortHandle), DatabaseError> {
        if let Some(tls) = self.tls {
            let (client, socket) = self.url.connect(tls).await?;
            Ok((client, tokio::spawn(socket).abort_handle()))
        } else {
            let (client, socket) = self.url.connect(NoTls).await?;
            Ok((client, tokio::spawn(socket).abort_handle()))
        }
    }
}

/// Checks a URL. The errors are fixed texts, because those of the parser may quote the password.
fn parse(text: &str, has_ca: bool) -> Result<Config, &'static str> {
    const INVALID: &str = "is invalid or has an unknown parameter; write \
        postgres://USER:PASSWORD@HOST/DATABASE, with special characters percent-encoded";
    // The client does not know this mode, which `require` means here.
    let text = text
        .trim()
        .replace("sslmode=verify-full", "sslmode=require");
    let mut url: Config = text.parse().map_err(|_| INVALID)?;
    if url.get_hosts().is_empty() {
        return Err(INVALID);
    }
    let mode = match (url.get_ssl_mode(), has_ca) {
        (SslMode::Disable, true) => return Err("has sslmode=disable; remove that or postgres.ca"),
        (_, true) => SslMode::Require,
        (SslMode::Disable, false) => SslMode::Disable,
        (SslMode::Prefer, false) if is_local(&url) => SslMode::Disable,
        _ => return Err("needs TLS; set postgres.ca, or write sslmode=disable in the URL"),
    };
    url.ssl_mode(mode);
    if url.get_application_name().is_none() {
        url.application_name("quorate");
    }
    Ok(url)
}

fn is_local(url: &Config) -> bool {
    let is_local = |host: &Host| match host {
        Host::Tcp(name) => {
            name == "localhost" || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        }
        Host::Unix(_) => true,
    };
    url.get_hosts().iter().all(is_local) && url.get_hostaddrs().iter().all(IpAddr::is_loopback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_leaves_the_machine_only_if_the_url_says_so() {
        let (plain, tls) = (Some(SslMode::Disable), Some(SslMode::Require));
        for (url, without_ca, with_ca) in [
            ("postgres://db.invalid/shop\n", None, tls),
            ("postgres://db.invalid?sslmode=disable", plain, None),
            ("postgres://localhost?sslmode=verify-full", None, tls),
            ("postgres://localhost,db.invalid", None, tls),
            ("postgres://localhost?hostaddr=192.0.2.1", None, tls),
            ("postgres://[::1]", plain, tls),
            ("host=/run/postgresql", plain, tls),
            ("", None, None),
        ] {
            let mode = |has_ca| parse(url, has_ca).ok().map(|url| url.get_ssl_mode());
            assert_eq!((mode(false), mode(true)), (without_ca, with_ca), "{url}");
        }
    }
}
