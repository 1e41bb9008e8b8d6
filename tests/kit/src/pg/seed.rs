//! The initial data of every cluster. It is created and migrated once per process, then copied.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustix::process::Signal;
use sha2::{Digest as _, Sha256};
use tokio::sync::OnceCell;

use super::directory::Storage;
use super::server::Server;
use super::{SUPERUSER, SUPERUSER_PASSWORD, connect};
use crate::process;
use crate::sign::hmac_sha256;

/// The migrated database that every test's database is cloned from. It accepts no connections.
pub(crate) const TEMPLATE: &str = "hooks_template";
/// The day in UTC on which the migration of [`TEMPLATE`] began.
pub(crate) static TEMPLATE_DAY: std::sync::OnceLock<time::Date> = std::sync::OnceLock::new();
/// The password of every login role in test clusters.
pub const ROLE_PASSWORD: &str = "kit-role";
/// The login roles, without their prefix `hooks_`.
pub const ROLES: [&str; 6] = [
    "ingest",
    "subscribe",
    "push_worker",
    "inspector",
    "maintenance",
    "reports",
];

/// The environment variables from which `hooksctl migrate` reads the passwords of [`ROLES`].
pub fn role_password_env() -> Vec<(String, String)> {
    ROLES
        .iter()
        .map(|role| format!("HOOKS_{}_PASSWORD", role.to_uppercase()))
        .map(|variable| (variable, ROLE_PASSWORD.into()))
        .collect()
}

/// The directory with the data. If creating it fails, every test reports the same error instead of
/// trying again.
pub(super) async fn data() -> PathBuf {
    static SEED: OnceCell<Result<Server, String>> = OnceCell::const_new();
    match SEED.get_or_init(create).await {
        Ok(server) => server.data(),
        Err(reason) => panic!("no migrated template database: {reason}"),
    }
}

async fn create() -> Result<Server, String> {
    let mut server = Server::prepare(Storage::MemoryIfPossible);
    run_initdb(&server);
    server.append_conf("listen_addresses = '127.0.0.1'\nfsync = off\n");

    server.start_first().await;
    let result = migrate(&server).await;
    // Shut down cleanly, so that copies start without recovery.
    server.stop(Signal::INT).await;

    result.map(|()| server)
}

fn run_initdb(server: &Server) {
    let password_file = server.dir.join("password");
    server.write(&password_file, SUPERUSER_PASSWORD);

    let mut initdb = server.command("initdb");
    initdb.args([
        "--no-sync",
        "--encoding=UTF8",
        "--locale=C",
        "--auth-local=trust",
        "--auth-host=scram-sha-256",
        &format!("--username={SUPERUSER}"),
    ]);
    initdb
        .arg("--pwfile")
        .arg(&password_file)
        .arg("-D")
        .arg(server.data());
    server.run(&mut initdb);
}

/// Creates and migrates the template database, and sets the passwords of all roles.
async fn migrate(server: &Server) -> Result<(), String> {
    TEMPLATE_DAY.get_or_init(crate::midnight::today);

    let describe = |error: tokio_postgres::Error| format!("{error:?}");
    let admin = connect(&server.url("postgres")).await.map_err(describe)?;
    admin
        .batch_execute(&format!("create database {TEMPLATE} template template0"))
        .await
        .map_err(describe)?;

    let mut env = role_password_env();
    env.push(("HOOKS_DATABASE_URL".into(), server.url(TEMPLATE)));
    let env: Vec<(&str, &str)> = env
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    let output = process::run("hooksctl", &["migrate"], &env, b"").await;
    if !output.status.success() {
        return Err(format!(
            "hooksctl migrate: {}\n{}{}",
            output.status, output.stdout, output.stderr
        ));
    }

    let mut logins = ROLES
        .map(|role| (format!("hooks_{role}"), ROLE_PASSWORD))
        .to_vec();
    logins.push((SUPERUSER.to_owned(), SUPERUSER_PASSWORD));
    for (role, password) in logins {
        let change = format!("alter role {role} password '{}'", cheap_verifier(password));
        admin.batch_execute(&change).await.map_err(describe)?;
    }

    let close = format!("alter database {TEMPLATE} with is_template true allow_connections false");
    admin.batch_execute(&close).await.map_err(describe)
}

/// A SCRAM verifier (RFC 5803) with one round of hashing. Tests connect so often that the usual
/// 4,096 rounds took a tenth of their time on processors without SHA instructions.
fn cheap_verifier(password: &str) -> String {
    let salted = hmac_sha256(password.as_bytes(), b"salt\0\0\0\x01");
    let stored_key = STANDARD.encode(Sha256::digest(hmac_sha256(&salted, b"Client Key")));
    let server_key = STANDARD.encode(hmac_sha256(&salted, b"Server Key"));

    format!(
        "SCRAM-SHA-256$1:{}${stored_key}:{server_key}",
        STANDARD.encode("salt")
    )
}

/// Copies the data into the data directory of `server`.
pub(super) fn copy(seed: &Path, server: &Server) {
    let mut copy = server.command("/bin/cp");
    copy.args(["-R", "-p"]).arg(seed).arg(server.data());
    server.run(&mut copy);
}
