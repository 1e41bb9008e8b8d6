//! The files of `deploy/proxy` and the nginx of the all-in-one image, in front of a relay and while
//! a service is away.

use crate::support::{KEY, whole_relay, with_sources};
use futures_util::future::join_all;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::http::{RawConnection, exchange, request};
use hooks_testkit::process::{Launch, Service};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use std::net::SocketAddr;
use tokio::task::JoinSet;

const NGINX: &str = include_str!("../../../deploy/proxy/nginx.conf");
const ALL_IN_ONE: &str = include_str!("../../../deploy/all-in-one/nginx.conf");
const CADDYFILE: &str = include_str!("../../../deploy/proxy/Caddyfile");
/// With `debug`, Caddy logs every try of a request.
const OPTIONS: &str = "{\ndebug\nadmin off\ndefault_bind 127.0.0.1\n}\n";

pub struct Proxy {
    pub address: SocketAddr,
    process: Service,
    _config: ConfigFile,
}

/// Starts nginx with the shipped file, after replacing these texts in it.
pub async fn nginx(replacements: &[(&str, &str)]) -> Proxy {
    let address = free_address();
    let mut shipped = NGINX.replace("listen 80;", &format!("listen {address};"));
    for (old, new) in replacements {
        assert!(
            shipped.contains(old),
            "deploy/proxy/nginx.conf has no `{old}`"
        );
        shipped = shipped.replace(old, new);
    }

    let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let folders: String = folders
        .iter()
        .map(|name| format!("{name}_temp_path {name};\n"))
        .collect();
    let config = ConfigFile::write(&format!(
        "daemon off; master_process off; pid nginx.pid; events {{}} http {{ access_log off; \
         {folders}{shipped}}}"
    ));
    start_nginx(address, config).await
}

/// Starts nginx with the file of the all-in-one image.
async fn all_in_one_nginx(relay: &Relay) -> Proxy {
    let address_of = |program| relay.address(program).to_string();
    let shipped = ALL_IN_ONE
        .replace("127.0.0.1:18080", &address_of(Program::Ingest))
        .replace("127.0.0.1:18081", &address_of(Program::Subscribe))
        .replace("127.0.0.1:18082", &address_of(Program::Inspector));
    let config = ConfigFile::write(&format!("master_process off;\n{shipped}"));

    // In the image, `start` writes these files.
    let address = free_address();
    config.add_file(
        "address.conf",
        format!("listen {address}; set $public_scheme http;"),
    );
    config.add_file("proxies.conf", "");
    start_nginx(address, config).await
}

async fn start_nginx(address: SocketAddr, config: ConfigFile) -> Proxy {
    let folder = config.dir().display().to_string();
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin";
    let nginx = Launch::binary("/usr/bin/env")
        .args([
            "nginx",
            "-e",
            "stderr",
            "-p",
            &folder,
            "-c",
            &config.path().display().to_string(),
        ])
        .env("PATH", path)
        .start();

    until(
        TIMEOUT,
        "nginx to listen (if it is missing: apt-get install nginx-light)",
        async || {
            RawConnection::try_connect(address)
                .await
                .map(drop)
                .map_err(|error| (error.to_string(), nginx.logs()))
        },
    )
    .await;

    Proxy {
        address,
        process: nginx,
        _config: config,
    }
}

/// Starts Caddy with the shipped file. `address_of` says where each service listens.
async fn caddy(address_of: impl Fn(Program) -> SocketAddr) -> Proxy {
    let address = free_address();
    let config = ConfigFile::write(&format!("{OPTIONS}{CADDYFILE}"));
    let process = Launch::binary("/usr/bin/env")
        .args(["caddy", "run", "--adapter", "caddyfile", "--config"])
        .arg(config.path().display().to_string())
        .home(config.dir())
        .env("PATH", std::env::var("PATH").unwrap_or_default())
        .env("HOOKS_HOST", format!(":{}", address.port()))
        .env("HOOKS_INGEST", address_of(Program::Ingest).to_string())
        .env(
            "HOOKS_SUBSCRIBE",
            address_of(Program::Subscribe).to_string(),
        )
        .env(
            "HOOKS_INSPECTOR",
            address_of(Program::Inspector).to_string(),
        )
        .start();

    until(
        TIMEOUT,
        "Caddy to listen (if it is missing: apt-get install caddy)",
        async || {
            let connected = RawConnection::try_connect(address).await;
            connected.map(drop).map_err(|_| process.logs())
        },
    )
    .await;

    Proxy {
        address,
        process,
        _config: config,
    }
}

/// Starts a proxy with each shipped file.
async fn all_proxies(relay: &Relay) -> [Proxy; 3] {
    let address_of = |program| relay.address(program).to_string();
    let addresses: [(&str, &str); 3] = [
        ("127.0.0.1:8080", &address_of(Program::Ingest)),
        ("127.0.0.1:8081", &address_of(Program::Subscribe)),
        ("127.0.0.1:8082", &address_of(Program::Inspector)),
    ];

    [
        nginx(&addresses).await,
        all_in_one_nginx(relay).await,
        caddy(|program| relay.address(program)).await,
    ]
}

fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port::free()))
}

#[tokio::test]
async fn requests_wait_for_a_service_that_restarts() {
    let services = free_address();
    let caddy = caddy(|_| services).await;
    let requests = [
        ("POST", "/ingest/shop", "paid".repeat(10_000)),
        ("GET", "/subscribe/shop", String::new()),
        ("GET", "/api/events/live", String::new()),
    ];

    let mut waiting = JoinSet::new();
    for (method, path, body) in &requests {
        // The header appears in the log after the first failed connect.
        let bytes = request(method, path, &[("X-Path", path)], body.as_bytes());
        waiting.spawn(async move { exchange(caddy.address, &bytes).await });
        caddy.process.wait_log(path, TIMEOUT).await;
    }

    let receiver = Receiver::start_on(services).await;
    for response in waiting.join_all().await {
        assert_eq!(response.status, 200, "{}", caddy.process.logs());
    }
    for (_, path, body) in &requests {
        let received = receiver.requests_to(path);
        assert_eq!(received.len(), 1, "{path}");
        assert_eq!(received[0].body, body.as_bytes(), "{path}");
    }
}

#[tokio::test]
async fn webhook_that_ingest_has_received_is_not_resent() {
    let receiver = Receiver::start().await;
    receiver.respond("/ingest/shop", Script::close());
    let caddy = caddy(|_| receiver.address()).await;

    for method in ["POST", "GET"] {
        receiver.clear();
        let response = exchange(caddy.address, &request(method, "/ingest/shop", &[], b"")).await;

        assert_eq!(response.status, 502, "{method}");
        assert_eq!(receiver.requests_to("/ingest/shop").len(), 1, "{method}");
    }
}

#[tokio::test]
async fn doctor_sees_the_services_through_all_proxies() {
    let relay = whole_relay("  door: {verifier: github, secret: KEY}").await;

    for proxy in all_proxies(&relay).await {
        let url = format!("http://{}", proxy.address);
        let env =
            ["HOOKS_INGEST", "HOOKS_SERVER", "HOOKS_INSPECTOR"].map(|name| (name, url.as_str()));
        relay.try_ctl_with(&["doctor"], &env).await.expect_success();
    }
}

/// A stopping ingest closes the connection of each probe.
#[tokio::test]
async fn webhook_waits_until_its_probe_gets_a_response() {
    let receiver = Receiver::start().await;
    receiver.respond_in_turn(
        "/healthz",
        [Script::close(), Script::close(), Script::status(200)],
    );
    let caddy = caddy(|_| receiver.address()).await;

    let response = exchange(
        caddy.address,
        &request("POST", "/ingest/shop", &[], b"paid"),
    )
    .await;

    assert_eq!(response.status, 200);
    assert_eq!(receiver.requests()[3].body, b"paid"[..]);
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests_cost_others_no_webhook() {
    let relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    let webhook = request("POST", "/ingest/shop", &[("X-Api-Key", KEY)], b"paid");
    let with_trailer = [("Transfer-Encoding", "chunked"), ("Trailer", "X")];
    let malformed = [
        request("GET", "/ingest/<a>", &[], b""),
        request("GET", "/ingest/shop", &[("X", "y"); 120], b""),
        request("POST", "/ingest/shop", &[("Content-Type", "a/b"); 2], b"x"),
        request(
            "POST",
            "/ingest/nowhere",
            &with_trailer,
            b"1\r\nx\r\n0\r\nX: y\r\n\r\n",
        ),
    ];

    for proxy in all_proxies(&relay).await {
        let clients = (0..16).map(async |_| {
            for attack in malformed.iter().cycle().take(12) {
                let (_, response) = tokio::join!(
                    exchange(proxy.address, attack),
                    exchange(proxy.address, &webhook)
                );
                assert_eq!(response.status, 202, "{:?}", response.header("server"));
            }
        });
        join_all(clients).await;
    }
}

#[tokio::test]
async fn repeated_content_type_passes_with_the_advised_nginx_setting() {
    let relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    let ingest = relay.address(Program::Ingest).to_string();
    let upstream = ("127.0.0.1:8080", ingest.as_str());
    let json = ("Content-Type", "application/json");
    let headers = [json, json, ("X-Api-Key", KEY)];
    let webhook = request("POST", "/ingest/shop", &headers, b"{}");

    let proxy = nginx(&[upstream]).await;
    assert_eq!(exchange(proxy.address, &webhook).await.status, 400);

    let listed = "select count(*) from rejected_requests";
    relay.db.wait_for(listed, "1").await;
    let explain = ["sources", "explain", "shop"];
    let advice = relay.try_ctl_with(&explain, &[]).await.stdout;
    assert!(!advice.contains("verify"), "{advice}");

    let setting = advice.split('`').nth(1).expect("a setting");
    let neighbour = "proxy_set_header Host $http_host;";
    let corrected = format!("{neighbour}\n{setting}");
    let proxy = nginx(&[upstream, (neighbour, &corrected)]).await;
    assert_eq!(exchange(proxy.address, &webhook).await.sequence(), 1);
}

/// Only Caddy passes such a long header on.
#[tokio::test(flavor = "multi_thread")]
async fn huge_header_name_is_rejected_behind_caddy() {
    let relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    let proxy = caddy(|program| relay.address(program)).await;
    let name = "x".repeat(66_000);

    let attack = request("POST", "/ingest/shop", &[(&name, "1")], b"");
    for _ in 0..20 {
        assert_eq!(exchange(proxy.address, &attack).await.status, 400);
    }

    let webhook = request("POST", "/ingest/shop", &[("X-Api-Key", KEY)], b"paid");
    assert_eq!(exchange(proxy.address, &webhook).await.status, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn ingest_enforces_and_records_the_body_limit_behind_all_proxies() {
    let yaml =
        with_sources("  shop: {verifier: generic_api_key, secret: KEY, body_size_limit: 25MiB}");
    let relay = Relay::builder(&yaml)
        .env("HOOKS_MAX_BODY_SIZE", "5MiB")
        .start(&Program::ALL)
        .await;

    let key = ("X-Api-Key", KEY);
    let body = "x".repeat(5 << 20);
    let chunks = format!("{:x}\r\n{body}\r\n1\r\nx\r\n0\r\n\r\n", body.len());
    let cases = [
        (vec![key], body.clone(), 202),
        (vec![key], body + "x", 413),
        (vec![key, ("Transfer-Encoding", "chunked")], chunks, 413),
    ];

    for proxy in all_proxies(&relay).await {
        for (headers, body, status) in &cases {
            let webhook = request("POST", "/ingest/shop", headers, body.as_bytes());
            let response = exchange(proxy.address, &webhook).await;
            assert_eq!(response.status, *status, "{:?}", response.header("server"));
        }
    }

    let counted = "select sum(total)::bigint from source_rejections";
    relay.db.wait_for(counted, "6").await;

    let rejected = "select (count(*) > 0)::text from rejected_requests
        where verdict = 'too_large' and reasons[1] like '%HOOKS_MAX_BODY_SIZE%'";
    relay.db.wait_for(rejected, "true").await;
}
