//! A PostgreSQL server for one test, with a password and a certificate for `localhost`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;
use tests::authority::Authority;
use tests::three_regions::until;
use tokio::net::TcpSocket;
use tokio_postgres::{NoTls, SimpleQueryMessage};

use super::proxy::Proxy;

pub(super) const PASSWORD: &str = "open-sesame";
const STOP: &str = "pg_ctl stop --mode immediate";

pub(crate) struct Server {
    folder: TempDir,
    pub(super) port: ReservedPort,
    /// The way of the nodes to the server.
    pub(super) proxy: Proxy,
}

/// A port that the system gives to no other test. A program that names it can listen on it.
pub(super) struct ReservedPort {
    pub(super) number: u16,
    _socket: TcpSocket,
}

impl ReservedPort {
    pub(super) fn new() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.set_reuseaddr(true).expect("an option");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
        Self {
            number: socket.local_addr().expect("an address").port(),
            _socket: socket,
        }
    }
}

impl Server {
    pub(crate) async fn new() -> Self {
        let server = Self::without_data().await;
        // Unoptimised nodes are slow at SCRAM.
        server.run(
            "initdb -U postgres --pwfile password --auth-host password --auth-local trust \
             --no-sync -E UTF8 --locale C",
        );
        server.start();
        server
    }

    /// Starts a standby that has all commits so far, and applies no later one.
    pub(super) async fn lagging_standby(&self) -> Self {
        let standby = Self::without_data().await;
        standby.run(&format!(
            "pg_basebackup -h {} -p {} -U postgres -D data -X fetch -c fast --no-sync
             touch data/standby.signal",
            self.folder.path().display(),
            self.port.number
        ));
        standby.start();
        standby
    }

    async fn without_data() -> Self {
        let server = Self {
            folder: TempDir::new().expect("a folder"),
            port: ReservedPort::new(),
            proxy: Proxy::start().await,
        };
        let authority = Authority::generate();
        let (certificate, key) = authority.issue_until("localhost", 4000);
        server.write("ca", &authority.pem);
        server.write("certificate", &certificate);
        server.write("key", &key);
        server.write("password", PASSWORD);
        server.set_url(PASSWORD, "localhost", "postgres");
        if rustix::process::geteuid().is_root() {
            let mut chown = Command::new("chown");
            check(chown.args(["-R", "postgres"]).arg(server.folder.path()));
        }
        server
    }

    pub(super) fn start(&self) {
        self.start_with("");
    }

    /// Starts the server with more options of the program `postgres`.
    pub(super) fn start_with(&self, options: &str) {
        let port = self.port.number;
        self.proxy.lead_to(Some(port));
        self.run(&format!(
            r#"pg_ctl start -l log -o "-h 127.0.0.1 -p {port} -k $PWD -c fsync=off -c ssl=on \
               -c ssl_cert_file=../certificate -c ssl_key_file=../key {options}" || ! cat log"#
        ));
    }

    /// Ends all processes of the server without a checkpoint, so that the next start recovers.
    pub(super) fn kill(&self) {
        self.run(STOP);
        self.proxy.lead_to(None);
    }

    /// Changes the file `url`, and cuts the connections that were made with the old URL.
    pub(super) fn set_url(&self, password: &str, host: &str, database: &str) {
        let port = self.proxy.port;
        let url = format!("postgres://postgres:{password}@{host}:{port}/{database}");
        self.write("url", &format!("{url}?hostaddr=127.0.0.1\n"));
        self.proxy.cut();
    }

    /// Runs statements, and returns the first column of their rows.
    pub(super) async fn sql(&self, sql: &str) -> Vec<String> {
        self.try_sql(sql).await.expect(sql)
    }

    async fn try_sql(&self, sql: &str) -> Result<Vec<String>, tokio_postgres::Error> {
        let mut config = tokio_postgres::Config::new();
        config.host_path(self.folder.path()).user("postgres");
        config.port(self.port.number);
        let (client, socket) = config.connect(NoTls).await.expect("a connection");
        tokio::spawn(socket);
        let messages = client.simple_query(sql).await?;
        let rows = messages.iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or("NULL").to_owned()),
            _ => None,
        });
        Ok(rows.collect())
    }

    /// Waits until a query returns this value. Its tables may not exist yet.
    pub(crate) async fn until(&self, sql: &'static str, value: &str) {
        until(sql, async || {
            (self.try_sql(sql).await.ok()? == [value]).then_some(())
        })
        .await;
    }

    /// Changes a setting, also for the sessions that exist.
    pub(super) async fn set(&self, name: &str, value: &str) {
        let alter = format!("ALTER SYSTEM SET {name} = '{value}'");
        self.sql(&alter).await;
        self.sql("SELECT pg_reload_conf()").await;
        let show = format!("SHOW {name}");
        let is_set = async || (self.sql(&show).await == [value]).then_some(());
        until("the setting", is_set).await;
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.file(name), text).expect("a file");
        fs::set_permissions(self.file(name), Permissions::from_mode(0o600)).expect("a file");
    }

    /// Runs a script in the server's folder, and returns its output.
    pub(super) fn run(&self, script: &str) -> String {
        check(&mut self.shell(script))
    }

    /// Returns a shell that finds the programs of the server. They refuse to run as root.
    pub(super) fn shell(&self, script: &str) -> Command {
        let programs = std::env::var("POSTGRES_PROGRAMS");
        let programs = programs.expect("POSTGRES_PROGRAMS names the folder of initdb");
        let mut command = Command::new("env");
        if rustix::process::geteuid().is_root() {
            command.args(["runuser", "-u", "postgres", "--"]);
        }
        let script = format!("PATH={programs}:$PATH:/usr/sbin; {script}");
        command.args(["sh", "-ec", &script]);
        command
            .current_dir(&self.folder)
            .env("PGDATA", self.file("data"));
        command
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if self.proxy.target().is_some() {
            drop(self.shell(STOP).output());
        }
    }
}

fn check(command: &mut Command) -> String {
    let output = command.output().expect("the program exists");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
