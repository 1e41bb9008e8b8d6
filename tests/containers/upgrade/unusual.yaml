# For scenarios/upgrade/configurations.rs: settings that 1.2.0 accepts, although they are unwise.
# A newer release may warn of them, but must start.
body_size_limit: 25MiB
ingest:
  byte_budget: 48MiB
subscribe:
  catch_up_reads: 1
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
