//! A simulated cluster, a folder for its backups, and the command `quorate`.

use std::ffi::OsString;
use std::fs;
use std::future::poll_fn;
use std::path::PathBuf;
use std::task::Poll;

use futures_util::future::try_join_all;
use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use serde_json::Value;
use tempfile::TempDir;
use tests::three_regions::until;

use super::cart::{CARTS, Cart, JOBS, TILL};

type Program = fn(ClusterBuilder) -> ClusterBuilder;
/// The output of a command, as an error unless all is well.
pub(super) type Printed = Result<String, String>;

pub(super) struct Folder(TempDir);

pub(super) struct World {
    pub(super) cluster: TestCluster,
    pub(super) folder: Folder,
}

impl Folder {
    pub(super) fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    pub(super) fn write(&self, file: &str, bytes: impl AsRef<[u8]>) {
        // Some file systems flush a file that is truncated and written again.
        drop(fs::remove_file(self.path(file)));
        fs::write(self.path(file), bytes).unwrap();
    }

    /// Returns the size of the file of an unfinished backup.
    pub(super) fn partial_bytes(&self) -> Option<u64> {
        let mut files = fs::read_dir(&self.0).unwrap().flatten();
        let partial = files.find(|it| it.file_name().to_string_lossy().contains(".partial-"))?;
        Some(partial.metadata().unwrap().len())
    }

    /// Runs a command. Its words that end in `.jsonl` are files of this folder.
    pub(super) async fn run(&self, command: &str) -> Printed {
        self.run_with(&["quorate"], command).await
    }

    pub(super) async fn export(&self, arguments: &str) -> Vec<Value> {
        let text = self.run(&format!("export {arguments}")).await.unwrap();
        assert!(
            !text.contains(|it: char| it.is_control() && it != '\n'),
            "{text:?}"
        );
        text.lines()
            .map(|it| serde_json::from_str(it).expect(it))
            .collect()
    }

    async fn run_with(&self, first: &[&str], command: &str) -> Printed {
        let words = command
            .split(' ')
            .map(|it| match it.strip_suffix(".jsonl") {
                Some(_) => self.path(it).into(),
                None => OsString::from(it),
            });
        let (words, mut output) = (first.iter().map(OsString::from).chain(words), Vec::new());
        let exit = Box::pin(cli::run(words, &mut output, false)).await;
        let output = String::from_utf8(output).unwrap();
        if exit == Exit::Well {
            Ok(output)
        } else {
            Err(output)
        }
    }
}

impl World {
    /// Starts one node.
    pub(super) async fn alone(program: Program) -> Self {
        Self::start(&[("east", 1)], |it| it, program).await
    }

    /// Starts one node, whose carts have the places `eu` and `us`.
    pub(super) async fn with_places(program: Program) -> Self {
        let places = |it: ConfigBuilder| {
            it.set("singletons.carts.places.eu", ["east"])
                .set("singletons.carts.places.us", ["east"])
        };
        Self::start(&[("east", 1)], places, program).await
    }

    pub(super) async fn start(
        regions: &[(&str, usize)],
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
        program: Program,
    ) -> Self {
        let cluster = TestCluster::start_with(regions, configure, program)
            .await
            .unwrap();
        cluster.settle().await.unwrap();
        Self {
            cluster,
            folder: Folder::new(),
        }
    }

    /// Ends this cluster, and starts one node in the region `north`. The backups stay.
    pub(super) async fn successor(
        self,
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
        program: Program,
    ) -> Self {
        let Self { cluster, folder } = self;
        drop(cluster);
        Self {
            folder,
            ..Self::start(&[("north", 1)], configure, program).await
        }
    }

    pub(super) fn node(&self) -> &TestNode {
        self.cluster.nodes().next().unwrap()
    }

    pub(super) fn till(&self) -> ActorRef<Cart> {
        self.node().singleton(TILL)
    }

    pub(super) fn cart(&self, key: &str) -> ActorRef<Cart> {
        self.node().keyed(CARTS).get(key)
    }

    pub(super) fn job(&self, id: &str) -> ActorRef<Cart> {
        self.node().supervisor(JOBS).get(id)
    }

    pub(super) async fn start_job(&self, id: &str, argument: u32) -> ActorRef<Cart> {
        self.node()
            .supervisor(JOBS)
            .start_or_get(id, argument)
            .await
            .unwrap()
    }

    /// Returns the singleton, the key `ann` and the child `job`.
    pub(super) fn each_kind(&self) -> [ActorRef<Cart>; 3] {
        [self.till(), self.cart("ann"), self.job("job")]
    }

    /// Changes a setting such as `node.paused` in the files of all nodes; `None` removes it.
    pub(super) fn set_in_files(&self, setting: &str, value: Option<&toml::Value>) {
        let (section, key) = setting.split_once('.').unwrap();
        for file in self.cluster.nodes().map(TestNode::config_file) {
            let mut config: toml::Table = fs::read_to_string(file).unwrap().parse().unwrap();
            let section = config[section].as_table_mut().unwrap();
            section.remove(key);
            section.extend(value.map(|it| (key.to_owned(), it.clone())));
            fs::write(file, config.to_string()).unwrap();
        }
    }

    /// Restarts all nodes with a setting that is [changed](Self::set_in_files).
    pub(super) async fn restart_with(&self, setting: &str, value: Option<toml::Value>) {
        self.set_in_files(setting, value.as_ref());
        try_join_all(self.cluster.nodes().map(TestNode::restart))
            .await
            .unwrap();
        self.cluster.settle().await.unwrap();
    }

    /// Runs a command that does not end by itself, and returns its output up to this time.
    #[cfg(feature = "slow")]
    pub(super) async fn run_for(&self, command: &str, time: Duration) -> String {
        let config = self.node().config_file().to_str().unwrap();
        let words = ["quorate", "--config", config].into_iter();
        let (words, mut output) = (words.chain(command.split(' ')), Vec::new());
        let running = Box::pin(cli::run(words.map(OsString::from), &mut output, false));
        let ended = tokio::time::timeout(time, running).await;
        assert!(ended.is_err(), "the command has ended: {ended:?}");
        String::from_utf8(output).unwrap()
    }

    /// Runs a command with the configuration of the first node.
    pub(super) async fn run(&self, command: &str) -> Printed {
        let config = self.node().config_file().to_str().unwrap();
        self.folder
            .run_with(&["quorate", "--config", config], command)
            .await
    }

    pub(super) async fn prints(&self, command: &str, words: &str) {
        let text = self.run(command).await.expect(command);
        assert!(text.contains(words), "{command}: {text}");
    }

    pub(super) async fn refuses(&self, command: &str, why: &str) {
        let text = self.run(command).await.expect_err(command);
        assert!(text.contains(why), "{command}: {text}");
    }

    /// Runs a backup until it has written its header. It then reads only the first few parts until
    /// the result is awaited, as if it wrote to a slow pipe. A restore stops in its undo file.
    pub(super) async fn begin_backup(
        &self,
        command: &str,
    ) -> impl Future<Output = Printed> + Unpin {
        let mut backup = Box::pin(self.run(command));
        poll_fn(|task| match backup.as_mut().poll(task) {
            Poll::Ready(printed) => panic!("{command}: {printed:?}"),
            Poll::Pending if self.folder.partial_bytes() > Some(0) => Poll::Ready(()),
            Poll::Pending => Poll::Pending,
        })
        .await;
        backup
    }

    /// Waits until the status has these words.
    pub(super) async fn until_status(&self, words: &'static str) {
        until(words, async || {
            let (Ok(status) | Err(status)) = self.run("status").await;
            status.contains(words).then_some(())
        })
        .await;
    }

    /// Waits until the rows of a name are those of one table with so many lines.
    pub(super) async fn until_rows(&self, name: &'static str, lines: u64) {
        until(name, async || {
            tokio::time::sleep(Duration::from_millis(500)).await;
            // The space and the schema have rows too.
            (self.rows(name).await == lines + 2).then_some(())
        })
        .await;
    }

    pub(super) async fn rows(&self, name: &str) -> u64 {
        self.cluster
            .row_counts(name)
            .await
            .into_values()
            .max()
            .unwrap_or_default()
    }
}
