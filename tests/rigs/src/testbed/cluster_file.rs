//! The keys that the cluster files of the rigs share. A [`ConfigBuilder`] prints itself as TOML.

use std::net::SocketAddr;
use std::path::Path;

use quorate_regions::Config;
use quorate_regions::config::ConfigBuilder;

/// Begins the file of the node `name`, which keeps its data in the folder of that name in `dir`.
pub fn node(
    cluster: &str,
    region: &str,
    name: &str,
    listen: SocketAddr,
    dir: &Path,
) -> ConfigBuilder {
    Config::builder(cluster)
        .node(region, name)
        .set("node.listen", listen)
        .set("node.data_dir", dir.join(name))
}

/// Adds a region whose nodes are found by the SRV records of `service`, at the server `dns`.
pub fn dns_region(
    file: ConfigBuilder,
    region: &str,
    voters: u8,
    service: &str,
    dns: SocketAddr,
) -> ConfigBuilder {
    file.set(&format!("regions.{region}.voters"), i64::from(voters))
        .set(&format!("regions.{region}.discovery.method"), "dns-srv")
        .set(&format!("regions.{region}.discovery.name"), service)
        .set(&format!("regions.{region}.discovery.resolvers"), [dns])
}
