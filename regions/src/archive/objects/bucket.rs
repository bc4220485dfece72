//! The S3 client of one archive. Its section decides where the objects go, and the variables of the
//! process only supply what the section leaves out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, Checksum};
use object_store::prefix::PrefixStore;
use object_store::{
    BackoffConfig, ClientConfigKey, ObjectStore, RetryConfig, StaticCredentialProvider,
};
use quorate::host::without_bom;

use crate::config::{ArchiveConfig, Config};

/// S3 may refuse requests for a while as it scales, and a silent request takes 30 s to fail. A long
/// restore must outlast both.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(500),
        max_backoff: Duration::from_secs(5),
        base: 2.0,
    },
    max_retries: 15,
    retry_timeout: Duration::from_mins(3),
};

/// The combinations of variables that supply credentials. Without any of them, the S3 client would
/// ask the metadata service of its machine.
const CREDENTIALS: [&[AmazonS3ConfigKey]; 4] = [
    &[AmazonS3ConfigKey::AccessKeyId],
    &[
        AmazonS3ConfigKey::WebIdentityTokenFile,
        AmazonS3ConfigKey::RoleArn,
    ],
    &[AmazonS3ConfigKey::ContainerCredentialsRelativeUri],
    &[
        AmazonS3ConfigKey::ContainerCredentialsFullUri,
        AmazonS3ConfigKey::ContainerAuthorizationTokenFile,
    ],
];

/// Fails unless one process can open all buckets of the file, as a restore must. The other commands
/// open only one, so the mistake would otherwise first show in a disaster.
pub(super) fn check_all(config: &Config) -> Result<(), String> {
    let archives = config.archives().map(|it| it.1);
    let buckets: Vec<_> = archives.filter(|it| it.url.starts_with("s3://")).collect();
    if buckets.len() > 1
        && let Some(bucket) = buckets.iter().find(|it| it.region.is_none())
    {
        return Err(format!(
            "the file has several buckets, so each needs its `region`; add it for {}",
            bucket.url
        ));
    }
    let by_variables = buckets.iter().filter(|it| it.credentials_file.is_none());
    let servers: BTreeSet<_> = by_variables.map(|it| &it.endpoint).collect();
    if servers.len() > 1 {
        return Err("the buckets of the file have different endpoints, and the variables can serve only one of them; give the others a `credentials_file`".to_owned());
    }
    Ok(())
}

/// Opens `BUCKET/PREFIX`.
pub(super) fn open(place: &str, config: &ArchiveConfig) -> Result<Arc<dyn ObjectStore>, String> {
    let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
    let client = AmazonS3Builder::from_env().with_bucket_name(bucket);
    let client = with_endpoint(client.with_retry(RETRIES), config)?;
    let mut client = with_credentials(client, config)?;
    if let Some(region) = &config.region {
        client = client.with_region(region);
    }
    if config.checksums {
        client = client.with_checksum_algorithm(Checksum::SHA256);
    }
    // This fails, harmlessly, if the program has already installed another crypto provider.
    let _ = quorate::host::crypto_provider().install_default();
    let bucket = client.build().map_err(|it| it.to_string())?;
    Ok(Arc::new(PrefixStore::new(bucket, prefix)))
}

fn with_endpoint(
    client: AmazonS3Builder,
    config: &ArchiveConfig,
) -> Result<AmazonS3Builder, String> {
    let Some(endpoint) = &config.endpoint else {
        let keys = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint];
        return match keys.iter().find_map(|it| client.get_config_value(it)) {
            Some(other) => Err(format!(
                "a variable such as AWS_ENDPOINT_URL names the server {other}, and the file names none; write it as `endpoint`, or unset the variable"
            )),
            None => Ok(client),
        };
    };
    // Unlike `with_endpoint`, this key replaces each variable.
    let client = client.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
    if endpoint.starts_with("http://") {
        let no_authorities = AmazonS3ConfigKey::Client(ClientConfigKey::NoSystemCertificates);
        return Ok(client
            .with_allow_http(true)
            .with_config(no_authorities, "true"));
    }
    Ok(client)
}

fn with_credentials(
    client: AmazonS3Builder,
    config: &ArchiveConfig,
) -> Result<AmazonS3Builder, String> {
    if let Some(path) = &config.credentials_file {
        let text = std::fs::read_to_string(path).map_err(|it| it.to_string());
        let credential = text.and_then(|it| parse_credential(&it));
        let credential = credential.map_err(|why| format!("{}: {why}", path.display()))?;
        return Ok(client.with_credentials(Arc::new(StaticCredentialProvider::new(credential))));
    }
    let is_set = |key: &AmazonS3ConfigKey| client.get_config_value(key).is_some();
    if !config.instance_role && !CREDENTIALS.iter().any(|keys| keys.iter().all(is_set)) {
        return Err("set `credentials_file` in its section, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use the role of this machine with `instance_role = true`".to_owned());
    }
    Ok(client)
}

/// Reads the lines `NAME=VALUE` of a file of variables, or of an AWS file with a single profile.
fn parse_credential(text: &str) -> Result<AwsCredential, String> {
    let mut values = BTreeMap::new();
    let lines = without_bom(text).lines().map(str::trim);
    for (name, value) in lines
        .filter(|it| !it.starts_with('#'))
        .filter_map(|it| it.split_once('='))
    {
        let name = name
            .trim_start_matches("export ")
            .trim()
            .to_ascii_uppercase();
        let value = value.trim().trim_matches(['"', '\'']).to_owned();
        if values.insert(name, value).is_some() {
            return Err("it has a name twice; keep only the lines for this bucket".to_owned());
        }
    }
    let token = values.remove("AWS_SESSION_TOKEN");
    let mut take = |name| {
        values
            .remove(name)
            .ok_or(format!("it needs a line {name}=.."))
    };
    Ok(AwsCredential {
        key_id: take("AWS_ACCESS_KEY_ID")?,
        secret_key: take("AWS_SECRET_ACCESS_KEY")?,
        token,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_read_as_a_shell_or_the_tools_of_aws_save_them() {
        for text in [
            "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b=\n",
            "# a=1\n# a=2\nexport AWS_ACCESS_KEY_ID=\"id\"\nexport AWS_SECRET_ACCESS_KEY='a/b='",
            "\u{feff}[default]\r\naws_access_key_id = id\r\naws_secret_access_key = a/b=\r\n",
        ] {
            let it = parse_credential(text).expect(text);
            assert_eq!((&*it.key_id, &*it.secret_key), ("id", "a/b="));
        }
        for (text, words) in [
            ("AWS_ACCESS_KEY_ID=id", "needs a line AWS_SECRET_ACCESS_KEY"),
            (
                "[a]\naws_access_key_id=1\n[b]\naws_access_key_id=2",
                "twice",
            ),
        ] {
            assert!(parse_credential(text).expect_err(text).contains(words));
        }
    }
}
