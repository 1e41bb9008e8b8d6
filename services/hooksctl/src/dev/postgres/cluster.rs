//! Runs the PostgreSQL server of `dev`: creates, starts, watches and stops it. If a killed `dev`
//! has left its server running, this *adopts* that server instead of starting another.

use super::account::{Account, set_owner};
use super::binaries::Binaries;
use super::builds::PackageManager;
use super::download::{Consent, Downloads, find_or_download};
use super::home::Home;
use super::postmaster::Postmaster;
use super::{account, binaries};
use crate::dev::console::Console;
use crate::dev::secrets::{Passwords, SUPERUSER};
use crate::durable::{self, Access};
use crate::error::CommandError;
use crate::process::{is_alive, program_name, signal};
use anyhow::{Context, Result, bail};
use hooks_core::ExposeSecret as _;
use hooks_core::Secret;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, connect};
use rustix::process::Signal;
use sha2::{Digest, Sha256};
use std::fs::OpenOptions;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::error::SqlState;

/// The name of the database.
const DATABASE: &str = "hooks";
/// How long the server may take to start, which may include the recovery from a crash.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of ports to try, in case other programs keep taking them.
const MAX_LAUNCH_ATTEMPTS: usize = 5;
/// The range from which [`usual_port`] chooses. It lies below the ports that systems assign to
/// outgoing connections.
const FIRST_USUAL_PORT: u16 = 20_000;
const USUAL_PORT_COUNT: u16 = 10_000;
/// An arbitrary port, in case the system assigns none.
const FALLBACK_PORT: u16 = 54_329;

/// The server's process: a child, or one adopted from a killed `dev`.
#[derive(Debug)]
enum Process {
    None,
    Child(Child),
    Adopted(i32),
}

/// The PostgreSQL server of one `.hooks` folder, whether it runs or not.
#[derive(Debug)]
pub struct Cluster {
    home: Home,
    downloads: Downloads,
    consent: Consent,
    account: Option<Account>,
    passwords: Passwords,
    port: u16,
    socket_folder: Option<PathBuf>,
    process: Process,
    console: Console,
}

impl Cluster {
    pub fn new(
        folder: &Path,
        passwords: Passwords,
        consent: Consent,
        console: Console,
    ) -> Result<Self> {
        let account = account::account()?;
        let password = passwords
            .get(SUPERUSER)
            .context("the superuser has no password")?;
        let home = Home::new(folder, password, account)?;
        let port = usual_port(&home);

        Ok(Self {
            home,
            downloads: Downloads::new(account),
            consent,
            account,
            passwords,
            port,
            socket_folder: None,
            process: Process::None,
            console,
        })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns a role's database URL. `role` is `postgres`, or a name without the prefix `hooks_`.
    pub fn url(&self, role: &str) -> Result<Secret> {
        self.url_for(role, DATABASE)
    }

    fn url_for(&self, role: &str, database: &str) -> Result<Secret> {
        let password = self
            .passwords
            .get(role)
            .with_context(|| format!("there is no password for {role}"))?;
        let user = if role == SUPERUSER {
            role.to_owned()
        } else {
            format!("hooks_{role}")
        };

        let text = format!(
            "postgres://{user}:{}@127.0.0.1:{}/{database}?sslmode=disable",
            password.expose_secret(),
            self.port
        );
        Ok(Secret::from(text))
    }

    /// Starts the server, or adopts the one that a killed `dev` has left running.
    pub async fn start(&mut self) -> Result<()> {
        if !self.adopt().await? {
            let required_major = self.home.version();
            let binaries = find_or_download(
                required_major,
                &self.downloads,
                PackageManager::ALL,
                self.consent,
                self.console,
            )
            .await?;

            if self.home.version().is_none() {
                self.console.show_step(&format!(
                    "creating a database with PostgreSQL {}",
                    binaries.major
                ));
                self.init(&binaries).await?;
            }
            self.launch(&binaries).await?;
        }

        self.create_database().await
    }

    /// Adopts a server that outlived its `dev`. It is ours only if it accepts our password and uses
    /// our data directory.
    async fn adopt(&mut self) -> Result<bool> {
        let Some(orphan) = Postmaster::read(&self.home.data()) else {
            return Ok(false);
        };

        let deadline = Instant::now() + STOP_TIMEOUT;
        // The server may be starting, recovering or stopping, so keep trying for a while.
        while orphan.is_alive() && Instant::now() < deadline {
            self.port = orphan.port;
            if let Some(connection) = self.try_connect().await?
                && self.works_on_our_data(&connection).await
            {
                self.process = Process::Adopted(orphan.pid);
                self.socket_folder = Some(orphan.socket_folder);
                self.console.show_step(&format!(
                    "took over PostgreSQL (process {}), left by a dev that was killed",
                    orphan.pid
                ));
                return Ok(true);
            }

            if !self.is_our_server(orphan.pid) {
                // The process id belongs to another program now. The file is stale, and postgres
                // replaces it.
                break;
            }
            sleep(POLL_INTERVAL).await;
        }

        if orphan.is_alive() && self.is_our_server(orphan.pid) {
            bail!(CommandError::failed(format!(
                "a PostgreSQL (process {}) runs on {} but does not respond; stop it, then start \
                 again",
                orphan.pid,
                self.home.data().display()
            )));
        }

        self.port = usual_port(&self.home);
        Ok(false)
    }

    async fn works_on_our_data(&self, connection: &Connection) -> bool {
        let row = connection
            .query_one("select current_setting('data_directory')", &[])
            .await;
        row.is_ok_and(|row| same_file(Path::new(row.get::<_, &str>(0)), &self.home.data()))
    }

    /// Whether a process is this folder's server. PostgreSQL's working directory is its data
    /// directory, so this compares the two.
    ///
    /// If the working directory is not visible, the program's name decides.
    fn is_our_server(&self, pid: i32) -> bool {
        match std::fs::read_link(format!("/proc/{pid}/cwd")) {
            Ok(cwd) => same_file(&cwd, &self.home.data()),
            Err(_) => program_name(pid).is_some_and(|name| name.contains("postgres")),
        }
    }

    /// Creates the data directory with `initdb`.
    async fn init(&self, binaries: &Binaries) -> Result<()> {
        let new_data = self.home.unfinished_data();
        let _ = std::fs::remove_dir_all(&new_data);

        let password = self
            .passwords
            .get(SUPERUSER)
            .context("there is no password for the superuser")?;
        let password_file = self.home.base().join("pg.password");
        durable::write(&password_file, password.expose_secret(), Access::Private)
            .and_then(|()| set_owner(&password_file, self.account))
            .with_context(|| format!("{} cannot be written", password_file.display()))?;

        let mut initdb = self.command(binaries, "initdb", self.home.base());
        initdb.args([
            "--encoding=UTF8",
            "--locale=C",
            "--auth=scram-sha-256",
            "--no-instructions",
        ]);
        initdb
            .arg(format!("--username={SUPERUSER}"))
            .arg("--pwfile")
            .arg(&password_file);
        initdb
            .arg("-D")
            .arg(&new_data)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true);

        let output = initdb.output().await;
        let _ = std::fs::remove_file(&password_file);
        let output = output.context("initdb cannot be started")?;

        if !output.status.success() {
            let stderr = String::from_utf8_lossy(&output.stderr);
            bail!(CommandError::failed(format!(
                "initdb failed ({}):\n{}",
                output.status,
                stderr.trim()
            )));
        }

        // `initdb` has synced the contents.
        durable::rename(&new_data, &self.home.data())
            .context("the new database cannot be put in its place")
    }

    /// Starts the server. If another program has taken the port in the meantime, tries another
    /// port.
    async fn launch(&mut self, binaries: &Binaries) -> Result<()> {
        for _ in 0..MAX_LAUNCH_ATTEMPTS {
            // On a full disk, the server would start but reject every connection.
            if self.home.is_on_full_disk() {
                break;
            }

            self.spawn(binaries)?;
            if self.wait_until_ready().await? {
                return Ok(());
            }

            // Another attempt helps only if another program has taken the port.
            if is_free(self.port) {
                break;
            }
            self.port = free_port();
        }

        bail!(CommandError::failed(format!(
            "PostgreSQL does not start: {}",
            self.home.explain_failure()
        )))
    }

    fn spawn(&mut self, binaries: &Binaries) -> Result<()> {
        let log = OpenOptions::new()
            .create(true)
            .write(true)
            .truncate(true)
            .mode(0o600)
            .open(self.home.log())
            .with_context(|| format!("{} cannot be written", self.home.log().display()))?;

        let sockets = match &self.socket_folder {
            Some(folder) => folder.clone(),
            None => self.home.make_socket_folder()?,
        };
        self.socket_folder = Some(sockets.clone());

        let mut postgres = self.command(binaries, "postgres", &self.home.data());
        postgres.arg("-D").arg(self.home.data());
        for setting in [
            format!("port={}", self.port),
            "listen_addresses=127.0.0.1".to_owned(),
            format!("unix_socket_directories={}", sockets.display()),
            "max_connections=100".to_owned(),
            "logging_collector=off".to_owned(),
            "log_timezone=UTC".to_owned(),
        ] {
            postgres.arg("-c").arg(setting);
        }
        postgres.stdout(log.try_clone()?).stderr(log);

        self.process = Process::Child(postgres.spawn().context("postgres cannot be started")?);
        Ok(())
    }

    /// Prepares one of PostgreSQL's programs. It runs as the server's account, and in its own
    /// process group: Ctrl-C in the terminal must not stop the server before the services.
    fn command(&self, binaries: &Binaries, program: &str, folder: &Path) -> Command {
        let mut command = Command::new(binaries.dir.join(program));
        command
            .current_dir(folder)
            .stdin(Stdio::null())
            .env("LC_ALL", "C")
            .process_group(0);

        // libpq's variables must not affect the server's own programs.
        for name in [
            "PGDATA",
            "PGPORT",
            "PGHOST",
            "PGOPTIONS",
            "PGUSER",
            "PGDATABASE",
        ] {
            command.env_remove(name);
        }

        if let Some(account) = self.account {
            command.uid(account.uid).gid(account.gid);
        }
        command
    }

    /// Waits for the server to accept connections. Returns false if it ended instead.
    async fn wait_until_ready(&mut self) -> Result<bool> {
        let deadline = Instant::now() + START_TIMEOUT;
        while Instant::now() < deadline {
            if let Process::Child(child) = &mut self.process
                && child.try_wait()?.is_some()
            {
                self.process = Process::None;
                return Ok(false);
            }

            // Connect only once our server has the port. Another server may have taken the port,
            // and would reject our password.
            let has_port =
                Postmaster::read(&self.home.data()).is_some_and(|own| own.is_listening());
            if has_port && self.try_connect().await?.is_some() {
                return Ok(true);
            }
            sleep(POLL_INTERVAL).await;
        }

        bail!(CommandError::failed(format!(
            "PostgreSQL does not respond after {} s: {}",
            START_TIMEOUT.as_secs(),
            self.home.explain_failure()
        )))
    }

    /// Opens a superuser's session, or returns `None` if the server does not accept connections
    /// yet. A wrong password is an error, because waiting cannot fix it.
    async fn try_connect(&self) -> Result<Option<Connection>> {
        let target = DatabaseTarget::parse(&self.url_for(SUPERUSER, "postgres")?)?;
        match connect(&target, &ConnectionOptions::without_limits("hooksctl dev")).await {
            Ok(connection) => Ok(Some(connection)),
            Err(error) if error.has_code(&SqlState::INVALID_PASSWORD) => {
                bail!(CommandError::failed(format!(
                    "the database in {} was made with other passwords than those in .hooks; \
                 remove that folder to start afresh",
                    self.home.base().display()
                )))
            }
            Err(_) => Ok(None),
        }
    }

    async fn create_database(&self) -> Result<()> {
        let connection = self
            .try_connect()
            .await?
            .context("the database does not respond")?;

        let existing_row = connection
            .query_opt("select 1 from pg_database where datname = $1", &[&DATABASE])
            .await?;
        if existing_row.is_none() {
            connection
                .batch_execute(&format!("create database {DATABASE}"))
                .await?;
        }
        Ok(())
    }

    /// Returns when the server has ended by itself.
    pub async fn wait_for_exit(&mut self) {
        match &mut self.process {
            Process::Child(child) => {
                let _ = child.wait().await;
            }
            Process::Adopted(pid) => {
                while is_alive(*pid) {
                    sleep(Duration::from_secs(1)).await;
                }
            }
            Process::None => std::future::pending().await,
        }
        self.process = Process::None;
    }

    /// Starts the server again on the same port, after [`Cluster::wait_for_exit`].
    pub async fn restart(&mut self) -> Result<()> {
        let binaries = binaries::find(
            self.home.version(),
            &self.downloads.bin_folders(PackageManager::ALL),
        )?;
        self.launch(&binaries).await
    }

    /// Shuts the server down. The data stays.
    pub async fn stop(&mut self) {
        match std::mem::replace(&mut self.process, Process::None) {
            Process::None => {}
            Process::Child(mut child) => {
                let Some(pid) = child.id().map(|pid| pid as i32) else {
                    return;
                };

                // SIGINT requests a fast shutdown: end all sessions, then write everything to disk.
                signal(pid, Signal::INT);
                if timeout(STOP_TIMEOUT, child.wait()).await.is_err() {
                    self.console
                        .warn("PostgreSQL does not stop; ending it at once");
                    signal(pid, Signal::QUIT);
                    let _ = timeout(STOP_TIMEOUT, child.wait()).await;
                }
            }
            Process::Adopted(pid) => {
                signal(pid, Signal::INT);
                let deadline = Instant::now() + STOP_TIMEOUT;
                while is_alive(pid) && Instant::now() < deadline {
                    sleep(POLL_INTERVAL).await;
                }
            }
        }

        if let Some(folder) = self.socket_folder.take() {
            let _ = std::fs::remove_dir_all(folder);
        }
    }
}

fn same_file(left: &Path, right: &Path) -> bool {
    match (left.canonicalize(), right.canonicalize()) {
        (Ok(left), Ok(right)) => left == right,
        _ => false,
    }
}

/// Derives the port from the folder's path, so that it is the same in every run, and an address
/// saved in a database client stays valid. If that port is in use, returns any free port.
fn usual_port(home: &Home) -> u16 {
    let hash = Sha256::digest(home.base().as_os_str().as_bytes());
    let port = FIRST_USUAL_PORT + u16::from_be_bytes([hash[0], hash[1]]) % USUAL_PORT_COUNT;
    if is_free(port) { port } else { free_port() }
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

fn free_port() -> u16 {
    match TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|listener| listener.local_addr()) {
        Ok(address) => address.port(),
        Err(_) => FALLBACK_PORT,
    }
}
