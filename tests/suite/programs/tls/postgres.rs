//! Gives psql and hooksctl the same URLs, and changes the server's certificate while ingest runs.

use super::{Expected, Files, assert_outcome};
use crate::support::{post_with_key, with_sources};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode, bindir};
use hooks_testkit::process::run;
use hooks_testkit::relay::{Program, Relay};
use std::fs;

const UNTRUSTED: Expected<'_> = Err("not signed by a trusted authority");

/// The server's certificate, the modes, `sslrootcert`, whether psql connects, and what hooks does.
/// `-` means none.
const CASES: &[(&str, &str, &str, bool, Expected<'_>)] = &[
    ("-", "- disable allow prefer", "-", true, Ok(())),
    (
        "-",
        "require verify-ca verify-full",
        "ca",
        false,
        Err("does not support TLS"),
    ),
    ("good", "- disable allow prefer require", "-", true, Ok(())),
    (
        "good",
        "verify-ca verify-full",
        "-",
        false,
        Err("sslrootcert"),
    ),
    (
        "good",
        "- allow prefer require verify-ca verify-full",
        "ca",
        true,
        Ok(()),
    ),
    ("good", "disable", "ca", true, Err("has no effect")),
    (
        "good",
        "require verify-ca verify-full",
        "self",
        false,
        UNTRUSTED,
    ),
    // psql uses plain text here.
    ("good", "- allow prefer", "self", true, UNTRUSTED),
    ("elsewhere", "require verify-ca", "ca", true, Ok(())),
    ("elsewhere", "verify-ca", "self", false, UNTRUSTED),
    (
        "elsewhere",
        "verify-full",
        "ca",
        false,
        Err("is not for this host"),
    ),
    (
        "elsewhere",
        "verify-full",
        "elsewhere",
        false,
        Err("is not for this host"),
    ),
    ("expired", "verify-ca", "ca", false, Err("has expired")),
    ("expired", "verify-ca", "expired", false, Err("has expired")),
    (
        "self",
        "require verify-ca verify-full",
        "self",
        true,
        Ok(()),
    ),
    ("self", "require", "ca", false, Err("self-signed")),
    ("v1rsa", "- require", "-", true, Ok(())),
    (
        "v1rsa",
        "require verify-ca verify-full",
        "ca",
        true,
        Err("reissue it by adding `-extfile"),
    ),
    ("v1rsa", "verify-ca", "v1rsa", false, Ok(())),
    ("v1rsa", "verify-ca", "v1", false, Err("version 1")),
    (
        "nameless",
        "verify-full",
        "ca",
        true,
        Err("has no subject alternative name"),
    ),
    ("p521", "require", "-", true, Ok(())),
    ("p521", "verify-full", "ca521", true, Err("a P-521 key")),
];

/// Restarts the server with TLS, using the certificate and key in the file `pem`.
async fn present(cluster: &Cluster, pem: &str) {
    let client = cluster.superuser_client("postgres").await;
    // The server copies the key, because it must own the file.
    let copy = format!(
        "copy (select where false) to program 'umask 077; tee server.key < {pem} > server.crt'"
    );
    for sql in [copy.as_str(), "alter system set ssl = on"] {
        client.batch_execute(sql).await.expect(sql);
    }

    cluster.stop(StopMode::Fast).await;
    cluster.start_again().await;
}

#[tokio::test]
async fn every_sslmode_is_compared_with_psql() {
    let (files, cluster) = tokio::join!(Files::create(), Cluster::start(ClusterOptions::default()));
    let db = TestDb::on(&cluster).await;
    let psql = bindir().join("psql").display().to_string();

    let mut presented = "-";
    for &(certificate, modes, root, psql_connects, expected) in CASES {
        if presented != certificate {
            presented = certificate;
            present(&cluster, &files.path(&format!("{certificate}.pem"))).await;
        }

        for mode in modes.split(' ') {
            let mut url = db.url().replace("127.0.0.1", "localhost") + "?hostaddr=127.0.0.1";
            if mode != "-" {
                url += &format!("&sslmode={mode}");
            }
            if root != "-" {
                url += &format!("&sslrootcert={}.crt", files.path(root));
            }
            let case = format!("{certificate}, {url}");

            let theirs = run(&psql, &["-c", "select", &url], &[], b"").await;
            assert_eq!(theirs.status.success(), psql_connects, "{case}: {theirs:?}");

            let ours = run(
                "hooksctl",
                &["migrate", "--check"],
                &[("HOOKS_DATABASE_URL", &url)],
                b"",
            )
            .await;
            assert_outcome(&ours, expected, &case);
        }
    }
}

#[tokio::test]
async fn new_authority_in_sslrootcert_releases_held_webhooks_without_a_restart() {
    let (files, cluster) = tokio::join!(Files::create(), Cluster::start(ClusterOptions::default()));
    present(&cluster, &files.path("good.pem")).await;
    let read = |name: &str| fs::read_to_string(files.path(name)).expect(name);
    let trusted = files.path("trusted.crt");
    fs::write(&trusted, read("ca.crt")).expect("the first authority");

    let yaml = with_sources("  shop: {verifier: generic_api_key, secret: KEY}");
    let db = TestDb::on(&cluster).await;
    let relay = Relay::builder(&yaml)
        .database_via(db, |url| {
            format!("{url}?sslmode=verify-ca&sslrootcert={trusted}")
        })
        .start(&[Program::Ingest])
        .await;

    present(&cluster, &files.path("self.pem")).await;
    let send = async |key: &str| {
        let headers = [("Idempotency-Key", key)];
        post_with_key(&relay, "shop", &headers, b"{}").await.status
    };
    let statuses = tokio::join!(send("1"), send("2"), send("3"), send("4"));
    assert_eq!(statuses, (503, 503, 503, 503));

    fs::write(&trusted, read("ca.crt") + &read("self.crt")).expect("both authorities");

    relay
        .db
        .wait_for("select count(*) from events where source = 'shop'", "4")
        .await;
}
