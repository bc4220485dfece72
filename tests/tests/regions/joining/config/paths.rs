//! The folder at which relative paths start, and files as people save them.

use std::fs;

use quorate_regions::Cluster;
use tests::test_process::run_alone;

use super::*;

#[test]
fn a_relative_path_starts_at_the_folder_of_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("regions.toml");
    fs::write(&file, GOOD.replace("/var/lib/shop", "data")).unwrap();
    let variable = ("QUORATE_CLUSTER_ACCESS_FILE".into(), "access.toml".into());
    let config = Config::load_with_env(&file, [variable].into_iter()).unwrap();
    assert_eq!(config.node.data_dir, folder.path().join("data"));
    let access_file = folder.path().join("access.toml");
    assert_eq!(config.cluster.access_file, Some(access_file));
}

#[test]
fn a_node_does_not_start_empty_while_its_data_lies_below_the_working_directory() {
    if run_alone(a_node_does_not_start_empty_while_its_data_lies_below_the_working_directory) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    std::env::set_current_dir(folder.path()).unwrap();
    for (directory, file, text) in [
        (
            "etc",
            "etc/regions.toml",
            GOOD.replace("/var/lib/shop", "data"),
        ),
        ("data", "data/quorate.redb", String::new()),
    ] {
        fs::create_dir(directory).unwrap();
        fs::write(file, text).unwrap();
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for has_stray_data in [false, true] {
        if has_stray_data {
            fs::create_dir_all("etc/data").unwrap();
            fs::write("etc/data/quorate.redb", "").unwrap();
        }
        let config = Config::load_with_env("etc/regions.toml", std::iter::empty()).unwrap();
        let refusal = runtime.block_on(Cluster::builder(config).join()).err();
        let refusal = refusal.expect("it is refused").to_string();
        assert!(refusal.contains("below the working directory"), "{refusal}");
    }
}

#[test]
fn the_advice_fits_a_file_in_utf_16_and_a_number_in_quotes() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let units = "\u{feff}".encode_utf16().chain(GOOD.encode_utf16());
    fs::write(&file, units.flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    let refusal = Config::load_with_env(&file, std::iter::empty()).unwrap_err();
    assert!(
        refusal.to_string().ends_with("save it as UTF-8"),
        "{refusal}"
    );
    let refusal = problems_with("voters = 1", "voters = \"1\"");
    assert!(refusal.ends_with("write instead: 1"), "{refusal}");
}
