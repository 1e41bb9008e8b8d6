//! Finds the workspace's binaries and runs one to completion.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

/// Overrides the directory that contains the binaries.
pub const BIN_DIR_VARIABLE: &str = "HOOKS_TEST_BIN_DIR";

/// The variables that child processes inherit. `HOOKS_*` is not among them, so that the machine's
/// settings cannot influence a test.
const INHERITED_VARIABLES: [&str; 5] = [
    "PATH",
    "TMPDIR",
    "RUST_BACKTRACE",
    "LLVM_PROFILE_FILE",
    "SSL_CERT_FILE",
];

/// The terminal and the time zone that tests assume, whatever those of the machine are. A test
/// about others sets these variables itself.
const FIXED_VARIABLES: [(&str, &str); 3] = [
    ("TERM", "xterm-256color"),
    ("LANG", "C.UTF-8"),
    ("TZ", "UTC0"),
];

/// The path of one of this workspace's binaries, built with the same profile as the running test.
/// If the binary is missing or older than its sources, panics with the command that builds it. A
/// name with a slash is returned as a path.
pub fn binary(name: &str) -> PathBuf {
    crate::admission::enter();
    if name.contains('/') {
        return PathBuf::from(name);
    }

    let dir = match std::env::var_os(BIN_DIR_VARIABLE) {
        Some(dir) => PathBuf::from(dir),
        None => profile_dir(),
    };
    let candidates = [dir.join(name), dir.join("examples").join(name)];

    let release = if dir.ends_with("release") {
        " --release"
    } else {
        ""
    };
    let build = format!("run `cargo build --workspace --bins --examples{release}`");
    let Some(path) = candidates.into_iter().find(|path| path.is_file()) else {
        panic!("{name} is missing in {}: {build}", dir.display());
    };

    // `cargo generate` has just built the programs, and then rewrites files that they embed.
    if let Some(source) = newer_source(&path)
        && !crate::generated::is_generating()
    {
        panic!(
            "{} is older than {}: {build}",
            path.display(),
            source.display()
        );
    }
    path
}

/// Returns a source file that changed after `binary` was built. Cargo lists the sources in a `.d`
/// file next to the binary. Each binary is checked once per process.
fn newer_source(binary: &Path) -> Option<PathBuf> {
    static CACHE: Mutex<BTreeMap<PathBuf, Option<PathBuf>>> = Mutex::new(BTreeMap::new());
    let mut cache = CACHE.lock();
    cache
        .entry(binary.to_owned())
        .or_insert_with(|| find_newer_source(binary))
        .clone()
}

fn find_newer_source(binary: &Path) -> Option<PathBuf> {
    let list = std::fs::read_to_string(binary.with_extension("d")).ok()?;
    let (_, sources) = list.split_once(": ")?;

    // Cargo escapes the spaces within a path.
    let sources = sources.trim_end().replace("\\ ", "\0");
    let mut sources = sources
        .split(' ')
        .map(|source| PathBuf::from(source.replace('\0', " ")));

    let modified_at = |path: &Path| path.metadata().and_then(|meta| meta.modified()).ok();
    let built_at = modified_at(binary);
    sources.find(|source| modified_at(source) > built_at)
}

/// `target/<profile>`, which Cargo marks with its lock file. Tests and examples run from folders
/// below it. A program that was copied elsewhere gets its own folder.
fn profile_dir() -> PathBuf {
    let exe = std::env::current_exe().expect("the path of the running test");
    let dir = exe.parent().expect("a directory above the running test");

    let profile = dir.ancestors().find(|dir| dir.join(".cargo-lock").exists());
    profile.unwrap_or(dir).to_owned()
}

/// A command with [`FIXED_VARIABLES`], [`INHERITED_VARIABLES`] and `env` as its whole environment.
pub(super) fn command(binary_name: &str, args: &[String], env: &[(String, String)]) -> Command {
    let mut command = Command::new(binary(binary_name));
    command.args(args).env_clear().envs(FIXED_VARIABLES);

    for name in INHERITED_VARIABLES {
        if let Some(value) = std::env::var_os(name) {
            command.env(name, value);
        }
    }
    command.envs(env.iter().map(|(name, value)| (name, value)));
    command
}

/// The result of a finished program.
#[derive(Debug, Clone)]
pub struct Output {
    /// The exit status.
    pub status: ExitStatus,
    /// The standard output.
    pub stdout: String,
    /// The standard error.
    pub stderr: String,
}

impl Output {
    /// The exit code; panics if a signal ended the program.
    pub fn code(&self) -> i32 {
        self.status
            .code()
            .unwrap_or_else(|| panic!("ended by a signal: {self:?}"))
    }

    /// Returns itself if the program succeeded; otherwise panics with the whole output.
    pub fn expect_success(self) -> Self {
        assert!(
            self.status.success(),
            "{}\nstdout:\n{}\nstderr:\n{}",
            self.status,
            self.stdout,
            self.stderr
        );
        self
    }
}

/// Runs `binary` in an empty home directory, with a clean environment plus `env`, and waits until
/// it exits. Other tasks continue in the meantime, so the program can connect to a proxy or
/// receiver of the same test.
pub async fn run(binary: &str, args: &[&str], env: &[(&str, &str)], stdin: &[u8]) -> Output {
    let home = tempfile::tempdir().expect("make a home directory");
    let args: Vec<String> = args.iter().map(|&arg| arg.into()).collect();
    let mut variables = vec![("HOME".into(), home.path().display().to_string())];
    variables.extend(env.iter().map(|&(name, value)| (name.into(), value.into())));

    let mut command = command(binary, &args, &variables);
    command.current_dir(home.path());

    let stdin = stdin.to_vec();
    tokio::task::spawn_blocking(move || run_to_end(&mut command, &stdin))
        .await
        .expect("run a program to its end")
}

fn run_to_end(command: &mut Command, stdin: &[u8]) -> Output {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .unwrap_or_else(|error| panic!("start {command:?}: {error}"));

    let mut pipe = child.stdin.take().expect("the pipe just asked for");
    let output = std::thread::scope(|scope| {
        scope.spawn(move || {
            // Ignore the error: a program may exit without reading its input.
            let _ = pipe.write_all(stdin);
        });
        child.wait_with_output()
    });
    let output = output.unwrap_or_else(|error| panic!("wait for {command:?}: {error}"));

    Output {
        status: output.status,
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
