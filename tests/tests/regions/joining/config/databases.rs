//! Named databases, confined places and their archives, as people write them.

use quorate_regions::Config;

const FILE: &str = r#"
cluster.name = "shop"
node = { region = "us", name = "n", listen = "127.0.0.1:7400", data_dir = "data" }
archive = { url = "s3://all", key_file = "key" }
archives.eu = { url = "s3://eu", key_file = "eu-key" }

[regions]
eu-a = { voters = 1, discovery = { method = "fixed", nodes = ["a:1"] } }
eu-b = { voters = 1, discovery = { method = "fixed", nodes = ["b:1"] } }
us = { voters = 1, discovery = { method = "fixed", nodes = ["c:1"] } }

[databases]
a.url_file = "a-url"
b.url_file = "b-url"
eu = { url_file = "eu-url", regions = ["eu-a", "eu-b"] }

[singletons.carts]
databases = ["a", "b"]

[singletons.patients]
places = { eu = ["eu-b", "eu-a"], us = ["us"] }
databases = { eu = ["eu"], us = ["a"] }
"#;

/// Each line has a text of the file, its replacement, and a part of the message.
const MISTAKES: &str = r#"
["a", "b"] | ["a", "c"] | there is no database "c"; write instead: "a" or "b" or "eu" or a section [databases.c]
["a", "b"] | ["a", "postgres"] | a section [postgres]
["a", "b"] | ["a", "a"] | "a" is listed twice
["a", "b"] | ["a,b"] | is not a name
["a", "b"] | "a" | a list is needed
["a", "b"] | [] | empty
["a", "b"] | ["a", "regions"] | the regions cannot share
["a", "b"] | ["a", "eu"] | is for all regions, and another for eu-a and eu-b
["a", "b"] | ["eu"] | carts has keys outside of any place
["a", "b"] | { eu = ["a"] } | this name has no places
["a", "b"] | ["a"]\nstore = "regions" | together with store
"b-url" | "a-url" | [databases.a] has the same file
b.url_file | b.url | databases.b.url_file: missing
b.url_file | regions.url_file | the name of another store
regions = [ | region = [ | did you mean `regions`
["eu-a", "eu-b"] | ["eu-a", "eu-c"] | there is no region "eu-c"
["eu-a", "eu-b"] | [] | empty
["eu-b", "eu-a"] | ["eu-b", "us"] | the place eu runs in us
eu = ["eu"], |  | the place eu has no list
eu = ["eu"] | europe = ["eu"] | this name has no place europe
places = | unplaced = true\nplaces = | patients has keys outside of any place
archives.eu | # | also [archives.eu]
archives.eu | archives.us | no name has a confined place us
"eu-key" | "key" | has the same keys
s3://eu | s3://all/eu | overlaps the archive s3://all"#;

#[test]
fn each_mistake_with_databases_gets_its_cause() {
    Config::parse(FILE, "file").expect("it is valid");
    for line in MISTAKES.lines().skip(1) {
        let parts: Vec<_> = line.split(" | ").collect();
        let text = FILE.replace(parts[0], &parts[1].replace("\\n", "\n"));
        let error = Config::parse(&text, "file").expect_err(line).to_string();
        assert!(error.contains(parts[2]), "{line}\n{error}");
    }
}

#[test]
fn two_names_can_share_a_confined_place() {
    let section = &FILE[FILE.find("[singletons.patients]").expect("a section")..];
    let section = section.split("\n[").next().expect("a section");
    let file = format!("{FILE}\n{}", section.replace("patients", "visits"));
    Config::parse(&file, "file").expect("it is valid");
}

#[test]
fn variables_set_the_keys_of_databases() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, FILE).expect("a file");
    for (name, value, old, new) in [
        ("DATABASES_B_URL_FILE", "other", "b-url", "other"),
        ("ARCHIVES_EU_KEY_FILE", "other", "eu-key", "other"),
        (
            "SINGLETONS_CARTS_DATABASES",
            "b,a",
            r#""a", "b""#,
            r#""b", "a""#,
        ),
        (
            "SINGLETONS_PATIENTS_DATABASES_US",
            "b",
            r#"["a"]"#,
            r#"["b"]"#,
        ),
    ] {
        let variables = [(format!("QUORATE_{name}"), value.to_owned())];
        let loaded = Config::load_with_env(&file, variables.into_iter()).expect(name);
        let edited = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&edited, FILE.replace(old, new)).unwrap();
        let load = |file| Config::load_with_env(file, std::iter::empty()).expect(name);
        assert_eq!(loaded, load(&edited));
        assert_ne!(loaded, load(&file));
    }
}
