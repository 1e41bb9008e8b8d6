//! A release may warn of settings that earlier ones have accepted, but it must start with them.

use hooks_testkit::relay::{Program, Relay};

const YAML: &str = r#"
body_size_limit: 25MiB
ingest: {byte_budget: 48MiB}
subscribe: {backfill_reads: 1}
push:
  subscriptions:
    no-value: {source: token-in-body, url: "https://example.com/", where: }
    comma: {source: token-in-body, url: "https://example.com/", where: "amount>=1,000"}
sources:
  markup-in-handshake:
    secret: example
    verifier:
      type: hmac
      signature: header:X-Signature
      signed: "{body}"
      challenge:
        - when: {method: GET}
          respond: {headers: {Content-Type: text/xml}, body: "<r>{query:c}</r>"}
  token-in-body:
    secret: example
    verifier: {type: token, from: "json:/verification_token"}
  jws-without-time:
    secret: example
    verifier: {type: jws, algorithm: HS256, signature: "header:X-Token", body_hash: {claim: sha256}}
"#;

#[tokio::test]
async fn every_service_becomes_ready_with_unwise_settings() {
    Relay::builder(YAML).start(&Program::ALL).await;
}
