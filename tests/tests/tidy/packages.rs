//! The packages depend on each other in one direction, and declare their targets alike.

use std::fs;

use crate::sources::{PACKAGES, PUBLISHED, read, root};

/// Returns the dependencies of a manifest, under any heading.
fn dependencies(manifest: &str) -> Vec<&str> {
    let mut is_list = false;
    let mut names = Vec::new();
    for line in manifest.lines() {
        if line.starts_with('[') {
            is_list = line.trim_end_matches(']').ends_with("dependencies");
        } else if is_list {
            names.extend(
                line.split(['.', ' ', '='])
                    .next()
                    .filter(|name| !name.is_empty()),
            );
        }
    }
    names
}

/// The dependencies that point back: macros <- framework <- protocol <- regions <- the rest.
fn back_arrows<'a>(package: &str, manifest: &'a str) -> Vec<&'a str> {
    let order = [
        "quorate-macros",
        "quorate",
        "quorate-protocol",
        "quorate-regions",
    ];
    let below = PUBLISHED
        .iter()
        .position(|name| *name == package)
        .unwrap_or(order.len());
    let ours =
        |name: &&str| name.starts_with("quorate") || *name == "rigs" || PACKAGES.contains(name);
    dependencies(manifest)
        .into_iter()
        .filter(ours)
        .filter(|name| below < order.len() && !order[..below].contains(name))
        .collect()
}

#[test]
fn packages_depend_in_one_direction() {
    let on = |name: &str| format!("[dependencies]\n{name}.workspace = true\n");
    assert_eq!(
        back_arrows("framework", &on("quorate-regions")),
        ["quorate-regions"]
    );
    assert_eq!(
        back_arrows("macros", "[dev-dependencies]\nquorate = { path = \"x\" }\n"),
        ["quorate"]
    );
    assert_eq!(back_arrows("regions", &on("examples")), ["examples"]);
    assert_eq!(back_arrows("regions", &on("quorate")), [""; 0]);
    for package in PACKAGES.into_iter().chain(["regions/protocol"]) {
        let manifest = read(&format!("{package}/Cargo.toml"));
        assert!(!dependencies(&manifest).is_empty(), "{package}");
        assert_eq!(back_arrows(package, &manifest), [""; 0], "{package}");
    }
}

#[test]
fn no_library_or_program_is_a_benchmark() {
    // Else `cargo bench -- --save-baseline x` would hand criterion's arguments to them.
    for package in PACKAGES
        .into_iter()
        .chain(["regions/protocol", "tests/rigs"])
    {
        let folder = root().join(package);
        let mut targets = usize::from(folder.join("src/lib.rs").is_file())
            + usize::from(folder.join("src/main.rs").is_file());
        targets += fs::read_dir(folder.join("src/bin")).map_or(0, Iterator::count);
        assert!(targets > 0 || package == "examples", "{package}");
        let manifest = read(&format!("{package}/Cargo.toml"));
        assert_eq!(
            manifest
                .lines()
                .filter(|line| *line == "bench = false")
                .count(),
            targets,
            "{package}"
        );
    }
}
