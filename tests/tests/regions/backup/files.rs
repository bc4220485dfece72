//! A file that is not a whole backup is refused with its cause (B5).

use super::world::Folder;

pub(super) const SAMPLE: &str = include_str!("sample.jsonl");

/// Returns files that are made of a backup or may be taken for one, each with its cause.
pub(super) fn refused_files(backup: &str) -> Vec<(Vec<u8>, &'static str)> {
    let lines: Vec<_> = backup.split_inclusive('\n').collect();
    let utf_16 = |bytes: fn(u16) -> [u8; 2]| {
        format!("\u{feff}{backup}")
            .encode_utf16()
            .flat_map(bytes)
            .collect()
    };
    let mut files = vec![
        (Vec::new(), "the file is empty"),
        ("[cluster]\nname = 'shop'\n".into(), "no backup"),
        (
            r#"{"name":"global/carts","key":"ann","state":1}"#.into(),
            "no backup",
        ),
        (vec![0; 3 << 20], "no backup"),
        (b"\x1f\x8b\x08\0\0\0".into(), "`gzip -dc FILE`"),
        (b"\x28\xb5\x2f\xfd\x04\x58".into(), "`zstd -dc FILE`"),
        ("age-encryption.org/v1\n".into(), "encrypted with age"),
        (utf_16(u16::to_le_bytes), "in UTF-16"),
        (utf_16(u16::to_be_bytes), "in UTF-16"),
        (backup.replacen(':', ":1", 1).into(), "a later release"),
        (
            backup
                .replacen("\"cluster\":\"", "\"cluster\":\"x", 1)
                .into(),
            "its checksum does not fit",
        ),
        (backup.repeat(2).into(), "goes on after the end"),
        (
            (lines[0].to_owned() + &"x".repeat(3 << 20)).into(),
            "line 2 is longer than 2 MiB",
        ),
    ];
    for (index, line) in lines.iter().enumerate().skip(1) {
        let before = lines[..index].concat();
        files.push(((before.clone() + &line[..line.len() / 2]).into(), "cut off"));
        files.push((before.into(), "cut off"));
    }
    files
}

#[tokio::test]
async fn a_file_that_is_cut_off_or_of_another_kind_is_refused_with_its_cause() {
    let folder = Folder::new();
    for (bytes, why) in refused_files(SAMPLE) {
        folder.write("a.jsonl", bytes);
        let text = folder.run("verify a.jsonl").await.expect_err(why);
        assert!(text.contains(why), "{why}: {text}");
    }
    // The last file lacks only its checksum.
    assert_eq!(folder.run("export a.jsonl").await, Err(String::new()));
}

#[tokio::test]
async fn each_changed_byte_is_noticed() {
    let folder = Folder::new();
    for index in 0..SAMPLE.len() {
        let mut bytes = Vec::from(SAMPLE);
        bytes[index] ^= 1 << (index % 8);
        folder.write("a.jsonl", bytes);
        let printed = folder.run("verify a.jsonl").await;
        assert!(
            printed.as_ref().is_err_and(|it| it.contains("damaged")),
            "byte {index}: {printed:?}"
        );
    }
}

#[tokio::test]
async fn line_ends_and_a_byte_order_mark_change_nothing() {
    let folder = Folder::new();
    folder.write("a.jsonl", SAMPLE);
    let expected = folder.export("a.jsonl").await;
    assert_eq!(expected.len(), 4);
    for text in [
        SAMPLE.replace('\n', "\r\n"),
        format!("\u{feff}{SAMPLE}"),
        format!("{SAMPLE}\r\n\n"),
        SAMPLE.trim_end().to_owned(),
    ] {
        folder.write("a.jsonl", text);
        assert_eq!(folder.export("a.jsonl").await, expected);
    }
}
