//! A PostgreSQL server for one test, with a password and a certificate for `localhost`.

use std::fs::{self, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;
use tests::authority::Authority;
use tokio_postgres::{NoTls, SimpleQueryMessage};

use super::proxy::Proxy;

pub(super) const PASSWORD: &str = "open-sesame";
const STOP: [&str; 3] = ["stop", "--mode", "immediate"];

pub(super) struct Server {
    folder: TempDir,
    /// The way of the nodes to the server. Its port outlives a restart.
    pub(super) proxy: Proxy,
}

impl Server {
    pub(super) async fn new() -> Self {
        let folder = TempDir::new().expect("a folder");
        let server = Self {
            folder,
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
            check(
                Command::new("chown")
                    .args(["-R", "postgres"])
                    .arg(server.folder.path()),
            );
        }
        // Unoptimised nodes are slow at SCRAM.
        let arguments = "-U postgres --pwfile password --auth-host password \
            --auth-local trust --no-sync -E UTF8 --locale C";
        check(server.program("initdb").args(arguments.split(' ')));
        server.start();
        server
    }

    pub(super) fn start(&self) {
        // Another test may take the port before the server does.
        let has_started = (0..5).any(|_| {
            let free = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
            let port = free.expect("a free port").port();
            let options = format!(
                "-h 127.0.0.1 -p {port} -k {} -c fsync=off -c ssl=on \
                 -c ssl_cert_file=../certificate -c ssl_key_file=../key",
                self.folder.path().display()
            );
            let output = run(self
                .program("pg_ctl")
                .args(["start", "-l", "log", "-o", &options]));
            self.proxy.lead_to(output.status.success().then_some(port));
            output.status.success()
        });
        assert!(has_started, "{:?}", fs::read_to_string(self.file("log")));
    }

    /// Ends all processes of the server without a checkpoint, so that the next start recovers.
    pub(super) fn kill(&self) {
        check(self.program("pg_ctl").args(STOP));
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
        let mut config = tokio_postgres::Config::new();
        config.host_path(self.folder.path()).user("postgres");
        config.port(self.proxy.target().expect("the server runs"));
        let (client, socket) = config.connect(NoTls).await.expect("a connection");
        tokio::spawn(socket);
        let messages = client.simple_query(sql).await.expect(sql);
        let rows = messages.iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or("NULL").to_owned()),
            _ => None,
        });
        rows.collect()
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.file(name), text).expect("a file");
        fs::set_permissions(self.file(name), Permissions::from_mode(0o600)).expect("a file");
    }

    /// Returns a program of the server. It refuses to run as root.
    fn program(&self, name: &str) -> Command {
        let programs = std::env::var("POSTGRES_PROGRAMS");
        let program =
            Path::new(&programs.expect("POSTGRES_PROGRAMS names the folder of initdb")).join(name);
        let mut command = Command::new(&program);
        if rustix::process::geteuid().is_root() {
            command = Command::new("runuser");
            command.args(["-u", "postgres", "--"]).arg(program);
        }
        command
            .current_dir(&self.folder)
            .env("PGDATA", self.file("data"));
        command
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if self.proxy.target().is_some() {
            drop(self.program("pg_ctl").args(STOP).output());
        }
    }
}

fn run(command: &mut Command) -> Output {
    command.output().expect("the program exists")
}

fn check(command: &mut Command) {
    let output = run(command);
    assert!(output.status.success(), "{output:?}");
}
