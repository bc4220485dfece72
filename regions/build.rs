//! Refuses a target other than Unix with one message, in place of an error for each system call.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_CFG_UNIX").is_none() {
        println!(
            "cargo::error=quorate-regions needs Unix: Linux, or macOS for development. On Windows, \
             build it in WSL, or use the crate quorate alone."
        );
    }
}
