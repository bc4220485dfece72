//! Writes a backup with many copies of one actor (B5). It fills a cluster faster than calls do.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use ring::digest::{Context, SHA256};
use serde_json::Value;

use crate::Outcome;
use crate::records::node::name;

/// Writes a backup of so many keys. `model` is a backup of one actor without entries.
pub(super) fn generate(path: &Path, model: &str, keys: u64) -> Outcome {
    let [header, actor, end, _checksum] = model.lines().collect::<Vec<_>>()[..] else {
        return Err(format!("this is not a backup of one actor: {model}").into());
    };
    let (mut file, mut digest) = (BufWriter::new(File::create(path)?), Context::new(&SHA256));
    let mut write = |line: String| {
        let line = line + "\n";
        digest.update(line.as_bytes());
        file.write_all(line.as_bytes())
    };
    write(header.to_owned())?;
    // A restore writes neighbouring lines together if they belong to one shard.
    let mut names: Vec<_> = (0..keys).map(name).map(|it| (shard_of(&it), it)).collect();
    names.sort_unstable();
    let mut actor: Value = serde_json::from_str(actor)?;
    for (_, name) in names {
        actor["actor"]["key"] = name.into();
        write(actor.to_string())?;
    }
    let mut end: Value = serde_json::from_str(end)?;
    end["end"]["counts"]["actors"] = keys.into();
    write(end.to_string())?;
    write!(file, r#"{{"sha256":""#)?;
    for byte in digest.finish().as_ref() {
        write!(file, "{byte:02x}")?;
    }
    writeln!(file, r#""}}"#)?;
    Ok(file.flush()?)
}

/// Returns the shard of a key, by FNV-1a and the finaliser of MurmurHash3. No release changes that.
fn shard_of(key: &str) -> u64 {
    let add = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = key.bytes().fold(0xcbf2_9ce4_8422_2325, add);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    (hash ^ (hash >> 33)) % 64
}
