//! [`Bucket`]: a SeaweedFS server on loopback, and the commands that use it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_regions::config::Setting;
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use tokio::time::sleep;

use crate::Outcome;
use crate::saves::cluster::{PATIENCE, RunningCluster};
use crate::testbed::ports::Ports;
use crate::testbed::process::this_program;

/// The credentials. With them, no client asks a metadata service.
const USER: &str = "archiver";
const PASSWORD: &str = "a password for this test";
const LOOK_EVERY: Duration = Duration::from_millis(200);

pub(super) struct Bucket {
    _server: Child,
    endpoint: String,
    dir: PathBuf,
}

impl Bucket {
    pub(super) async fn start(dir: &Path, weed: &str) -> Outcome<Self> {
        let dir = dir.join("bucket");
        fs::create_dir(&dir)?;
        fs::write(dir.join("key"), "a key for this test, which is long enough")?;
        let user = json!({
            "name": USER,
            "credentials": [{ "accessKey": USER, "secretKey": PASSWORD }],
            "actions": ["Admin", "Read", "List", "Write"],
        });
        fs::write(
            dir.join("s3.json"),
            json!({ "identities": [user] }).to_string(),
        )?;
        let mut server = Command::new(fs::canonicalize(weed)?);
        server.current_dir(&dir).args([
            "server",
            "-s3",
            "-dir=.",
            "-ip=127.0.0.1",
            "-s3.config=s3.json",
            "-s3.port.iceberg=0",
            "-master.telemetry=false",
            "-master.volumeSizeLimitMB=1024",
            "-volume.max=64",
        ]);
        let (mut ports, mut endpoint) = (Ports::new(), String::new());
        for part in ["master", "volume", "filer", "s3"] {
            let (own, grpc) = (ports.take()?, ports.take()?);
            server.arg(format!("-{part}.port={}", own.port()));
            server.arg(format!("-{part}.port.grpc={}", grpc.port()));
            endpoint = format!("http://{own}");
        }
        let log = File::create(dir.join("log"))?;
        let server = server
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true);
        let (bucket, began) = (
            Self {
                _server: server.spawn()?,
                endpoint,
                dir,
            },
            Instant::now(),
        );
        // The server takes objects a little later than buckets.
        for path in ["shop", "shop/ready"] {
            while let Err(error) = bucket.put(path, "").await {
                if began.elapsed() > PATIENCE {
                    return Err(error);
                }
                sleep(LOOK_EVERY).await;
            }
        }
        Ok(bucket)
    }

    /// Returns the section `[archive]`.
    pub(super) fn keys(&self) -> Vec<(&'static str, Setting)> {
        vec![
            ("archive.url", "s3://shop/archive".into()),
            ("archive.endpoint", self.endpoint.as_str().into()),
            ("archive.key_file", self.dir.join("key").into()),
        ]
    }

    pub(super) async fn keep_versions(&self) -> Outcome {
        let status = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        self.put("shop?versioning=", status).await
    }

    async fn put(&self, path: &str, body: &str) -> Outcome {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--show-error",
            "--fail-with-body",
            "--noproxy",
            "*",
            "--max-time",
            "10",
        ])
        .args([
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "--user",
            &format!("{USER}:{PASSWORD}"),
        ])
        .args([
            "--header",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
            "--header",
            "content-type: text/plain",
        ])
        .args([
            "--request",
            "PUT",
            "--data-binary",
            body,
            &format!("{}/{path}", self.endpoint),
        ]);
        output_of(&mut curl).await.map(drop)
    }
}

impl RunningCluster {
    /// Starts `quorate archive run`, which is killed when the result is dropped.
    pub(super) fn start_archive(&self) -> Outcome<Child> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.dir.join("archive.log"))?;
        let mut command = self.quorate("archive run")?;
        Ok(command.stdout(log.try_clone()?).stderr(log).spawn()?)
    }

    /// Runs a command in the folder of the cluster, and returns its output.
    pub(super) async fn run(&self, words: &str) -> Outcome<String> {
        output_of(&mut self.quorate(words)?).await
    }

    /// Waits until the status says that the present can be restored, and returns the time of that.
    pub(super) async fn until_archived(&self, limit: Duration) -> Outcome<Duration> {
        let began = Instant::now();
        while began.elapsed() < limit {
            sleep(LOOK_EVERY).await;
            let asked = began.elapsed();
            // The status has problems while a node is dead.
            let status = self.quorate("status --json")?.output().await?.stdout;
            let status: Value = serde_json::from_slice(&status).unwrap_or_default();
            let age = status["archive_age_ms"].as_u64().map(Duration::from_millis);
            if age.is_some_and(|it| it < asked) {
                return Ok(began.elapsed());
            }
        }
        Err(format!("the archive stays behind; see {}", self.dir.display()).into())
    }

    pub(super) fn quorate(&self, words: &str) -> Outcome<Command> {
        let mut command = this_program(&[])?;
        command
            .args(["quorate", "--config", "n0.toml"])
            .args(words.split(' '));
        command
            .env_clear()
            .env("AWS_ACCESS_KEY_ID", USER)
            .env("AWS_SECRET_ACCESS_KEY", PASSWORD);
        command
            .current_dir(&self.dir)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        Ok(command)
    }
}

async fn output_of(command: &mut Command) -> Outcome<String> {
    let output = command.output().await?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        let (words, errors) = (
            command.as_std().get_args(),
            String::from_utf8_lossy(&output.stderr),
        );
        let words: Vec<_> = words.collect();
        return Err(format!("{words:?} has failed: {text}{errors}").into());
    }
    Ok(text)
}
