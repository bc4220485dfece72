//! Addresses whose host may be a name.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

/// A host name or IP address with a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostPort {
    /// A DNS name in lower case without final dot, or an IP address without brackets.
    pub host: String,
    /// Port number. Only `node.advertise` may have 0, which stands for
    /// the port that the operating system assigns to the node.
    pub port: u16,
}

impl HostPort {
    /// Parses `host:port`, `1.2.3.4:port` or `[::1]:port`. Returns `None` for other text and for
    /// port 0.
    pub fn parse(text: &str) -> Option<Self> {
        if let Ok(addr) = text.parse::<SocketAddr>() {
            return (addr.port() != 0).then(|| Self::from(addr));
        }
        let (host, port) = text.rsplit_once(':')?;
        let port: u16 = port
            .bytes()
            .all(|byte| byte.is_ascii_digit())
            .then(|| port.parse().ok())??;
        let host = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
        (port != 0 && is_host_name(&host)).then_some(Self { host, port })
    }

    /// Returns the socket address if the host is an IP address.
    pub fn socket_addr(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(self.host.parse().ok()?, self.port))
    }
}

impl From<SocketAddr> for HostPort {
    fn from(addr: SocketAddr) -> Self {
        Self {
            host: addr.ip().to_string(),
            port: addr.port(),
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.parse::<IpAddr>() {
            Ok(IpAddr::V6(ip)) => write!(f, "[{ip}]:{}", self.port),
            _ => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Whether `text` is a DNS name (RFC 1123). Underscores are allowed, because service labels have
/// them.
pub fn is_host_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    // Require a letter: a text of only digits and dots is a mistyped IP address, not a name.
    text.len() <= 253
        && text.split('.').all(is_label)
        && text.bytes().any(|byte| byte.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_and_port_is_read_and_printed_alike() {
        for text in [
            "127.0.0.1:7400",
            "[::1]:7400",
            "web3:7400",
            "a.b.internal:1",
        ] {
            assert_eq!(
                HostPort::parse(text)
                    .map(|parsed| parsed.to_string())
                    .as_deref(),
                Some(text)
            );
        }
        assert_eq!(
            HostPort::parse("WEB3.:7400"),
            Some(HostPort {
                host: "web3".into(),
                port: 7400
            })
        );
        for text in [
            "",
            "web3",
            "web3:",
            ":7400",
            "web3:0",
            "web3:+1",
            "web3:65536",
            "1.2.3:4",
            "::1:7400",
            "a b:1",
            "-a:1",
        ] {
            assert_eq!(HostPort::parse(text), None, "{text}");
        }
    }
}
