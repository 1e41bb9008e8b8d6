//! Sends to nginx and OpenSSL with curl, the push-worker and hooksctl.

use super::{Expected, Files, assert_outcome, search_path};
use crate::support::{store_event, whole_relay, with_sources};
use hooks_testkit::process::{Launch, Output, Service};
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use serde_json::json;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// An empty SETTINGS frame, with which a server of HTTP/2 begins a connection (RFC 9113, 3.4).
const HTTP2_SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];

struct TlsSetup {
    relay: Relay,
    files: Files,
}

fn url(port: u16) -> String {
    format!("https://localhost:{port}/")
}

impl TlsSetup {
    async fn start() -> Self {
        let source = "  demo: {verifier: generic_api_key, secret: KEY}\n";
        let (relay, files) = tokio::join!(whole_relay(source), Files::create());
        store_event(&relay, "demo", &[], b"{}").await;
        relay.add_subscription("hooks.system", "bank", &[]).await;
        Self { relay, files }
    }

    async fn serve(&self, command: &str, port: u16) -> Service {
        let launch = Launch::binary("/usr/bin/env")
            .args(command.split(' '))
            .env("PATH", search_path());
        let server = launch.dir(self.files.path("")).terminal(200).start();

        until(TIMEOUT, command, async || {
            TcpStream::connect(("127.0.0.1", port))
                .await
                .map(drop)
                .map_err(|_| server.logs())
        })
        .await;
        server
    }

    async fn nginx(&self, certificate: &str, more: &str) -> (u16, Service) {
        let port = port::free();
        let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|name| format!("{name}_temp_path {name};"));
        let config = format!(
            "daemon off; master_process off; pid nginx.pid; events {{}}
             http {{ access_log off; {} server {{
             listen 127.0.0.1:{port} ssl;
             ssl_certificate {certificate}.crt; ssl_certificate_key {certificate}.key;
             {more} return 204; }} }}",
            folders.concat()
        );
        std::fs::write(self.files.path("nginx.conf"), config).expect("written");

        let server = self.serve("nginx -e stderr -p . -c nginx.conf", port).await;
        (port, server)
    }

    async fn openssl(&self, options: &str) -> (u16, Service) {
        let port = port::free();
        let command = format!("openssl s_server -accept 127.0.0.1:{port} -cert good.pem {options}");
        (port, self.serve(&command, port).await)
    }

    async fn update(&self, option: &str, file: &str) -> Output {
        self.relay
            .try_ctl_with(
                &[
                    "subscriptions",
                    "update",
                    "bank",
                    option,
                    &self.files.path(file),
                ],
                &[],
            )
            .await
    }

    async fn push(&self, port: u16, ca: &str) -> Output {
        self.relay
            .ctl(&[
                "subscriptions",
                "update",
                "bank",
                "--url",
                &url(port),
                "--cacert",
                &self.files.path(ca),
            ])
            .await;
        self.relay
            .try_ctl_with(&["subscriptions", "test", "bank"], &[])
            .await
    }

    async fn replay(&self, url: &str, trust: &[&str]) -> Output {
        self.relay
            .try_ctl_with(&[&["replay", "demo/1", "--to", url], trust].concat(), &[])
            .await
    }

    /// Both programs that send events must have this outcome.
    async fn expect(&self, port: u16, ca: &str, expected: Expected<'_>) {
        assert_outcome(
            &self.push(port, ca).await,
            expected,
            &format!("push with {ca}"),
        );

        let replayed = self
            .replay(&url(port), &["--cacert", &self.files.path(ca)])
            .await;
        assert_outcome(&replayed, expected, &format!("replay with {ca}"));
    }
}

async fn listen() -> (u16, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    (listener.local_addr().expect("an address").port(), listener)
}

async fn respond(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    response: &[u8],
) -> std::io::Result<usize> {
    stream.read_u8().await?;
    stream.write_all(response).await?;
    stream.read_to_end(&mut Vec::new()).await
}

#[tokio::test]
async fn server_that_curl_accepts_works_or_the_cause_is_named() {
    let setup = TlsSetup::start().await;

    for (certificate, version, ca, expected) in [
        ("v1rsa", "1.2", "v1rsa.crt", Ok(())),
        ("v1rsa", "1.3", "v1rsa.crt", Ok(())),
        ("v1", "1.3", "ca.crt", Err("version 1")),
        (
            "nameless",
            "1.3",
            "ca.crt",
            Err("has no subject alternative name"),
        ),
        ("p521", "1.3", "ca521.crt", Err("a P-521 key")),
        ("p521", "1.3", "p521.crt", Ok(())),
        ("ca521", "1.3", "ca521.crt", Err("P-256, P-384 or Ed25519")),
    ] {
        let (port, _nginx) = setup
            .nginx(certificate, &format!("ssl_protocols TLSv{version};"))
            .await;

        setup
            .files
            .shell(&format!("curl -fsS --cacert {ca} {}", url(port)))
            .await
            .expect_success();
        setup.expect(port, ca, expected).await;
    }

    let (port, _nginx) = setup.nginx("elsewhere", "").await;
    setup
        .expect(port, "ca.crt", Err("is not for localhost"))
        .await;

    let (port, _server) = setup.openssl("-alpn h2").await;
    setup.expect(port, "ca.crt", Err("only HTTP/2")).await;

    let (port, listener) = listen().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(stream, HTTP2_SETTINGS));
        }
    });
    assert_outcome(
        &setup.replay(&port.to_string(), &[]).await,
        Err("only HTTP/2"),
        "without TLS",
    );

    let (port, _server) = setup.openssl("-Verify 1").await;
    setup
        .expect(port, "ca.crt", Err("requires a client certificate"))
        .await;

    let (port, server) = setup.openssl("-tls1_2").await;
    let renegotiate = async {
        server.wait_log("POST /", TIMEOUT).await;
        server.write("R\n");
    };
    let (output, ()) = tokio::join!(setup.push(port, "ca.crt"), renegotiate);
    assert_outcome(&output, Err("asks for a TLS renegotiation"), "push");
}

/// OpenSSL does not start with a wrong key, so this server uses rustls.
#[tokio::test]
async fn listed_certificate_with_another_key_is_rejected() {
    let setup = TlsSetup::start().await;
    let forged = Err("fails a signature check");

    for &version in rustls::ALL_VERSIONS {
        for (certificate, key, expected) in [
            ("v1.crt", "v1.key", Ok(())),
            ("v1.crt", "good.key", forged),
            ("good.crt", "v1.key", forged),
        ] {
            let provider = hooks_testkit::tls_provider();
            let key = PrivateKeyDer::from_pem_file(setup.files.path(key)).expect("a key");
            let chain = vec![
                CertificateDer::from_pem_file(setup.files.path(certificate))
                    .expect("a certificate"),
            ];
            let identity = CertifiedKey::new(
                chain,
                provider
                    .key_provider
                    .load_private_key(key)
                    .expect("supported"),
            );

            let config = rustls::ServerConfig::builder_with_provider(provider)
                .with_protocol_versions(&[version])
                .expect("supported")
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
            let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));

            let (port, listener) = listen().await;
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    if let Ok(stream) = acceptor.accept(stream).await {
                        tokio::spawn(respond(
                            stream,
                            b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n",
                        ));
                    }
                }
            });

            setup.expect(port, certificate, expected).await;
            assert_outcome(
                &setup.replay(&url(port), &["--insecure"]).await,
                expected,
                "--insecure",
            );
        }
    }
}

#[tokio::test]
async fn one_file_can_hold_certificate_and_key_and_other_formats_name_their_conversion() {
    let setup = TlsSetup::start().await;
    let (port, _nginx) = setup
        .nginx(
            "good",
            "ssl_client_certificate ca.crt; ssl_verify_client on;",
        )
        .await;

    assert_outcome(
        &setup.push(port, "ca.pem").await,
        Err("400"),
        "no client certificate",
    );

    setup.update("--cert", "v1.pem").await.expect_success();
    setup.push(port, "ca.pem").await.expect_success();

    let read = |name| std::fs::read_to_string(setup.files.path(name)).expect(name);
    let id: String = setup
        .relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let change = json!({"tls": {"ca": read("ca.pem"), "cert": read("v1rsa.pem"), "key": "***"}});
    let saved = setup
        .relay
        .call(ADMIN, "PATCH", &format!("/api/subscriptions/{id}"), change)
        .await
        .json();
    assert_eq!(
        saved["tls"],
        json!({"ca": read("ca.crt"), "cert": read("v1rsa.crt"), "key": "***"}),
        "{saved}"
    );

    for (option, command) in [
        ("--cert", "pkcs12 -export -passout pass: -in good.pem"),
        ("--key", "pkey -outform der -in good.key"),
        ("--cert", "x509 -outform der -in good.crt"),
        ("--cacert", "x509 -trustout -in ca.crt"),
        ("--cacert", "crl2pkcs7 -nocrl -certfile ca.crt"),
        ("--cacert", "crl2pkcs7 -nocrl -outform der -certfile ca.crt"),
    ] {
        setup
            .files
            .shell(&format!("openssl {command} -out FILE"))
            .await
            .expect_success();

        let error = setup.update(option, "FILE").await.stderr.replace('\n', " ");
        let conversion = error
            .split('`')
            .find(|part| part.starts_with("openssl"))
            .expect(&error);
        let password = if conversion.contains("pkcs12") {
            "-passin pass:"
        } else {
            ""
        };

        setup
            .files
            .shell(&format!("{conversion} {password}"))
            .await
            .expect_success();
        setup.update(option, "new.pem").await.expect_success();
    }

    setup.push(port, "new.pem").await.expect_success();
}

#[tokio::test]
async fn failed_recovery_names_the_host_and_the_cause() {
    let setup = TlsSetup::start().await;
    let (untrusted, _nginx) = setup.nginx("good", "").await;
    let causes = [
        (untrusted, "the server's certificate is not signed"),
        (port::free(), "Connection refused"),
    ];
    let sources = causes.map(|(port, _)| {
        let recover =
            format!("{{with: stripe, key: rk_test_1, api_url: 'https://127.0.0.1:{port}'}}");
        format!("  pay{port}: {{verifier: stripe, secret: whsec_KEY, recover: {recover}}}\n")
    });
    let relay = setup.relay.restart(&with_sources(&sources.concat())).await;

    for (port, cause) in causes {
        let output = relay
            .try_ctl_on_database(&["sources", "recover", &format!("pay{port}"), "--since", "1h"])
            .await;
        assert_outcome(
            &output,
            Err(&format!("127.0.0.1:{port} failed: {cause}")),
            "recover",
        );
    }
}
