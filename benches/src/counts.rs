//! Counts that the load of a machine cannot disturb, and their bounds in a committed file.
//!
//! A program with such counts fails when one has grown by more than 5 %. With `--write`, it renews
//! the file. Do that when a count has become smaller, or larger for a good reason, or with another
//! rustc.
//!
//! Exit codes: 0 within the bound, 1 above it, 2 for a wrong argument or a failure, 77 when
//! valgrind is missing and nothing was measured.

use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, fs};

/// The growth that is allowed for each count, in percent.
const GROWTH_MAX: f64 = 5.0;
/// The exit code when nothing was measured, as automake has it for a skipped test.
const DID_NOT_RUN: u8 = 77;

/// The name and the value of each count.
pub type Counts = Result<Vec<(&'static str, f64)>, Box<dyn Error>>;

/// Takes the counts, and compares them with `benches/NAME.txt`, or writes that file.
pub fn main(name: &str, count: fn() -> Counts) -> ExitCode {
    if Command::new("valgrind").arg("--version").output().is_err() {
        println!("valgrind is not installed: the instructions were NOT counted");
        return ExitCode::from(DID_NOT_RUN);
    }
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("{name}.txt"));
    let outcome = match &env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => compare(&file, count),
        [only] if only == "--write" => write(&file, name, count),
        _ => Err("the only argument is --write".into()),
    };
    outcome.unwrap_or_else(|error| {
        eprintln!("{name}: {error}");
        ExitCode::from(2)
    })
}

/// Runs this program under callgrind. Returns the instructions of all its processes, and its
/// standard output.
pub fn instructions_of(
    configure: impl FnOnce(&mut Command) -> &mut Command,
) -> Result<(f64, String), Box<dyn Error>> {
    let mut command = Command::new("valgrind");
    command.args(["--tool=callgrind", "--callgrind-out-file=/dev/null"]);
    // The file keeps the report of a child process whose output goes elsewhere.
    let folder = tempfile::tempdir()?;
    command.arg(format!("--log-file={}/%p", folder.path().display()));
    command.arg("--trace-children=yes").arg(env::current_exe()?);
    let output = configure(&mut command).output()?;
    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(format!(
            "it has failed under callgrind, with {}\n{why}",
            output.status
        )
        .into());
    }
    let mut sum = 0.0;
    for report in fs::read_dir(&folder)? {
        let report = fs::read_to_string(report?.path())?;
        let line = report.lines().find_map(|it| it.split_once("Collected :"));
        sum += line.ok_or(&*report)?.1.trim().parse::<f64>()?;
    }
    Ok((sum, String::from_utf8(output.stdout)?))
}

fn compare(file: &Path, count: fn() -> Counts) -> Result<ExitCode, Box<dyn Error>> {
    let text = fs::read_to_string(file).or(Err("its file cannot be read; --write makes it"))?;
    let mut is_within = true;
    println!("now, committed, growth");
    for (name, now) in count()? {
        let mut lines = text.lines().filter_map(|it| it.split_once(' '));
        let line = lines.find(|it| it.0 == name);
        let before: f64 = line.ok_or(format!("its file lacks {name}"))?.1.parse()?;
        let growth = (now / before - 1.0) * 100.0;
        let verdict = match growth {
            _ if now <= 0.0 => return Err(format!("nothing was counted for {name}").into()),
            growth if growth > GROWTH_MAX => "too much",
            growth if growth < -GROWTH_MAX => {
                "better: renew the file with --write, so that it stays so"
            }
            _ => "",
        };
        println!("{name:>13} {now:>9.1} {before:>9.1} {growth:>+7.1} % {verdict}");
        is_within &= growth <= GROWTH_MAX;
    }
    if is_within {
        return Ok(ExitCode::SUCCESS);
    }
    let compiler = text.lines().find(|line| line.contains("rustc"));
    println!("the file was written with: {}", compiler.unwrap_or("?"));
    println!("this is: {}", version("rustc"));
    Ok(ExitCode::FAILURE)
}

fn write(file: &Path, name: &str, count: fn() -> Counts) -> Result<ExitCode, Box<dyn Error>> {
    let mut text = format!(
        "# Written by the program `{name}` with --write; .ci/checks has its command.\n# {}\n# {}\n",
        version("rustc"),
        version("valgrind"),
    );
    for (name, now) in count()? {
        writeln!(text, "{name} {now:.1}")?;
    }
    print!("{text}");
    fs::write(file, text)?;
    Ok(ExitCode::SUCCESS)
}

fn version(program: &str) -> String {
    let output = Command::new(program).arg("--version").output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    text.unwrap_or_else(|_| format!("{program} of an unknown version"))
}
