//! [`LoadedToken`]: an HTTP token, as it is read from its file.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate::host::without_bom;
use ring::digest::{SHA256, digest};

use super::file::AccessFile;
use super::role::AccessRole;

/// The fewest characters of a token in the access file. A token must be long, because nothing
/// limits the rate of guesses.
const TOKEN_CHARS_MIN: usize = 16;

#[derive(Clone, PartialEq)]
pub(crate) struct LoadedToken {
    pub(super) name: String,
    pub(super) role: AccessRole,
    /// Digests are compared, so that the time of a comparison tells nothing about the token.
    pub(super) digest: Vec<u8>,
}

impl LoadedToken {
    pub(super) fn new(name: &str, role: AccessRole, text: &str) -> Self {
        Self {
            name: name.to_owned(),
            role,
            digest: Self::digest_of(text.trim().as_bytes()),
        }
    }

    pub(super) fn digest_of(token: &[u8]) -> Vec<u8> {
        digest(&SHA256, token).as_ref().to_vec()
    }

    /// Reads the tokens of the access file at `path`, and adds a problem for each refused token.
    /// Two tokens with the same value are both refused, because their owners could not be told
    /// apart.
    ///
    /// A token keeps its `last` value after a temporary read error, such as a lack of file
    /// descriptors. `is_unencrypted` says whether tokens cross the network without TLS.
    pub(crate) fn read_all(
        file: &AccessFile,
        path: &Path,
        is_unencrypted: bool,
        last: &[Self],
        problems: &mut Vec<String>,
    ) -> Vec<Self> {
        let refusal =
            |name: &str, why: String| format!("the token `{name}` is not accepted: {why}");
        let mut all = Vec::new();
        for (name, entry) in file.tokens.iter().filter(|it| !file.has_revoked(it.0)) {
            if is_unencrypted && let Err(why) = entry.check_unencrypted() {
                problems.push(refusal(name, why));
                continue;
            }
            let path = path.parent().unwrap_or(path).join(&entry.file);
            let (text, role) = (std::fs::read_to_string(&path), entry.role);
            let is_unread = text.as_ref().is_err_and(may_pass);
            let kept = last.iter().find(|it| is_unread && it.name == *name);
            let token = (text.map_err(|error| error.to_string())).and_then(|it| check(&path, &it));
            match (
                token.map_err(|why| format!("{}: {why}", path.display())),
                kept,
            ) {
                (Ok(token), _) => all.push(Self::new(name, role, &token)),
                (Err(why), None) => problems.push(refusal(name, why)),
                (Err(why), Some(kept)) => {
                    problems.push(format!("the token `{name}` keeps its last value: {why}"));
                    all.push(kept.clone());
                }
            }
        }
        let mut unique = Vec::new();
        for token in &all {
            match (all.iter()).find(|it| it.digest == token.digest && it.name != token.name) {
                None => unique.push(token.clone()),
                Some(Self { name, .. }) => problems.push(refusal(
                    &token.name,
                    format!("`{name}` has the same value; give each a value of its own"),
                )),
            }
        }
        unique
    }
}

/// Returns whether a read error may be temporary. It is not if somebody has removed the file, taken
/// away the permission to read it, or replaced it with something that is not text.
fn may_pass(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, NotFound, PermissionDenied};
    !matches!(error.kind(), NotFound | PermissionDenied | InvalidData)
}

/// Returns the token in the text of a file, or the reason why it is not safe.
fn check(path: &Path, text: &str) -> Result<String, String> {
    let token = without_bom(text).trim();
    if (path.metadata()).is_ok_and(|it| it.permissions().mode() & 0o007 != 0) {
        return Err("all users of this machine can read it; run `chmod o=` on it".to_owned());
    }
    if token.len() < TOKEN_CHARS_MIN {
        return Err(format!(
            "it has fewer than {TOKEN_CHARS_MIN} characters; make one with `openssl rand -hex 32`"
        ));
    }
    Ok(token.to_owned())
}
