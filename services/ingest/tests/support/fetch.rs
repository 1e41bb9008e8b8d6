//! An HTTPS server with the providers' host names, and a client that trusts it.

use hooks_ingest::http::fetch::HttpFetch;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::{Certificate, Receiver};
use hooks_verify::{Fetch, FetchRequest};
use std::ops::Deref;
use std::time::Duration;

pub const AMAZON: &str = "sns.eu-west-1.amazonaws.com";

pub const PLAID: &str = "production.plaid.com";

pub const NAMES: [&str; 2] = [AMAZON, PLAID];

/// A server that plays the role of every provider.
pub struct Providers {
    pub server: Receiver,
    pub pem: String,
}

impl Deref for Providers {
    type Target = Receiver;

    fn deref(&self) -> &Receiver {
        &self.server
    }
}

pub async fn providers() -> Providers {
    let certificate = Certificate::self_signed(&NAMES);
    let pem = certificate.pem();
    Providers {
        server: Receiver::start_tls(certificate).await,
        pem,
    }
}

/// Resolves the providers' host names to `server` and trusts only the certificate `pem`.
pub fn fetcher(server: &Receiver, pem: &str, timeout: Duration) -> HttpFetch {
    let root = reqwest::Certificate::from_pem(pem.as_bytes()).expect("a certificate");
    let hosts = [AMAZON, PLAID, "sns.other-name.amazonaws.com"];
    let builder = || {
        let builder = reqwest::Client::builder().no_proxy().tls_certs_only([root]);
        hosts.iter().fold(builder, |builder, host| {
            builder.resolve(host, server.address())
        })
    };

    HttpFetch::with_builder(builder, timeout).expect("a client")
}

pub fn trusting(server: &Providers) -> HttpFetch {
    fetcher(server, &server.pem, TIMEOUT)
}

pub async fn get(fetch: &HttpFetch, url: String) -> Result<Vec<u8>, String> {
    fetch
        .fetch(FetchRequest { url, json: None })
        .await
        .map_err(|error| error.to_string())
}

pub fn at(host: &str, path: &str) -> String {
    format!("https://{host}{path}")
}
