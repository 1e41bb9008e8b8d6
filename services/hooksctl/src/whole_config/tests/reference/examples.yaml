# Configurations for the tests of the reference. `public_url` and the source `demo` are added to each.

# Valid, with as few keys as possible. Together they contain every section. The tests add keys to them.
minimal:
  - {ingest: {}, subscribe: {}, inspector: {}, push: {}}
  - inspector:
      oidc: {issuer: "https://id.example.com", client_id: a, client_secret: s, redirect_url: "https://example.com/login/oidc"}
  - push: {subscriptions: {shop: {source: demo, url: "https://example.com"}}}
  - sources:
      a: {verifier: github, secret: s, recover: {with: github, repository: a/b, hook: 1, token: t}}
      b: {verifier: github, secret: s, recover: {with: github, organization: a, hook: 1, token: t}}
      c: {verifier: github, secret: s, recover: {with: github, app: 1, key: k}}
      d: {verifier: stripe, secret: s, recover: {with: stripe, key: k}}
  - sources:
      hmac:
        secret: s
        ack: {}
        reject: {}
        verifier:
          type: hmac
          signature: header:X-Signature
          signed: "{body}"
          key: {}
          challenge: [{when: {method: GET}, check: {query: token, setting: verify_token}, respond: {}}]
      jws:
        secret: s
        verifier:
          type: jws
          algorithm: HS256
          signature: header:X-Token
          timestamp: {from: "claim:iat"}
          body_hash: {claim: sha256}
      plaid: {verifier: {preset: plaid, key_api: {client_id: a, client_secret: b}}}
      both: {verifier: {combine: all, of: [github, {type: ip, allow: [192.0.2.0/24]}]}, secret: s}

valid:
  - {retention: forever, dedupe_window: "off", skew_window: 0, body_size_limit: 25MB, trusted_proxies: 10.0.0.0/8}
  - {retention: 1d12h, body_size_limit: 1.5 MiB, listen_database_url: "off", public_url: null, push: null}
  - {retention: "${KEEP:-7d}", body_size_limit: "${LIMIT:-1}MiB", public_url: "${PUBLIC_URL}"}
  - {ingest: {writers: "${WRITERS:-2}", max_connections: "20"}, inspector: {secure_cookies: "${SECURE:-auto}"}}
  - {inspector: {secure_cookies: true, audit_retention: forever}, push: {retry: {schedule: []}}}
  - sources: {a: {verifier: standard-webhooks, secrets: ["${NEW}", "${OLD}"], paused: "${PAUSED:-false}", methods: GET}}
  - sources: {a: {verifier: "${PRESET:-github}", secret_file: github-secret, secret: null}}
  - sources: {a: {verifier: [github, {preset: stripe, id: null, timestamp: {max_age: null}}], secret: s}}
  - sources: {a: {verifier: meta, secret: s, verify_token: "${TOKEN}"}}
  - sources: {a: {verifier: {preset: paypal, webhook_id: 1AB23456CD}}}
  - sources: {a: {verifier: {preset: sns, topic_arns: ["arn:aws:sns:us-east-1:123456789012:orders"]}}}
  - sources: {a: {verifier: {preset: google_pubsub, audience: mail, service_account: [a@example.com, b@example.com]}}}
  - push:
      subscriptions:
        a: {source: demo, url: "${SHOP_URL}", where: type=push, start: 0, rate: "${RATE:-0.5}", retry: {schedule: ["${WAIT:-1s}"]}}
        b: {source: hooks.system, url: "https://example.com", ordered: "${ORDERED:-true}", on_failure: "${THEN:-stop}", rate: null}
        c: {source: demo, url: "https://example.com", signing: github, where: {type: push}, retry: null, secret: null, ordering_key: id}
        d:
          source: demo
          url: https://example.com
          headers: {X-Api-Key: "${KEY}"}
          basic_auth: {username: relay, password: "${PASSWORD}"}
          tls: {ca_file: ca.pem, cert_file: client.pem, key_file: client.key}
          preserve_path: true
          success_statuses: [302, 409]
          ordering_key: [data.customer, data.id]
          debounce: 30s
          transform_file: billing.js
        e:
          source: demo
          url: https://example.com
          oauth2: {token_url: "${TOKEN_URL}", client_id: a, client_secret: b, scopes: [c], params: {audience: d}, client_auth: body}

# Each has one error, at the key that names it.
invalid:
  retension: {retension: 7d}
  retention: {retention: 30}
  dedupe_window: {dedupe_window: forever}
  skew_window: {skew_window: 5 minutes}
  body_size_limit: {body_size_limit: large}
  public_url: {public_url: hooks.example.com}
  trusted_proxies: {trusted_proxies: {a: b}}
  sources: {sources: [github]}
  sources.Shop: {sources: {Shop: {verifier: publish}}}
  sources.a.verifier: {sources: {a: {secret: s}}}
  sources.b.verifier: {sources: {b: {verifier: gihtub, secret: s}}}
  sources.a.secret: {sources: {a: {verifier: github, secret: 1234}}}
  sources.b.secret: {sources: {b: {verifier: github, secret: s, secret_file: f}}}
  sources.a.secrets: {sources: {a: {verifier: github, secrets: []}}}
  sources.a.methods: {sources: {a: {verifier: github, secret: s, methods: [post]}}}
  sources.a.paused: {sources: {a: {verifier: github, secret: s, paused: "yes"}}}
  sources.a.webhook_id: {sources: {a: {verifier: paypal, webhook_id: 1AB23456CD}}}
  sources.a.ack.status: {sources: {a: {verifier: github, secret: s, ack: {status: 302}}}}
  sources.b.ack.status: {sources: {b: {verifier: github, secret: s, ack: {status: "${STATUS:-200}"}}}}
  sources.a.reject.status: {sources: {a: {verifier: github, secret: s, reject: {status: 404}}}}
  sources.a.recover.with: {sources: {a: {verifier: github, secret: s, recover: {with: gitlab}}}}
  sources.a.verifier.type: {sources: {a: {verifier: {}, secret: s}}}
  sources.a.verifier.encoding: {sources: {a: {verifier: {preset: github, encoding: base32}, secret: s}}}
  sources.a.verifier.header: {sources: {a: {verifier: {preset: github, header: X-Signature}, secret: s}}}
  sources.a.verifier.of: {sources: {a: {verifier: {combine: all, of: [github]}, secret: s}}}
  sources.a.verifier.timestamp.max_age: {sources: {a: {verifier: {preset: stripe, timestamp: {max_age: 5m}}, secret: s}}}
  ingest.writers: {ingest: {writers: 65}}
  subscribe.allow_origin: {subscribe: {allow_origin: ["https://example.com"]}}
  inspector.secure_cookies: {inspector: {secure_cookies: always}}
  push.retry: {push: {retry: [5s]}}
  push.subscriptions: {push: {subscriptions: [{name: a}]}}
  push.subscriptions.a.url: {push: {subscriptions: {a: {source: demo}}}}
  push.subscriptions.a.transform: {push: {subscriptions: {a: {source: demo, url: "https://example.com", transform: "function handler(w) { return w }"}}}}
  push.subscriptions.a.start: {push: {subscriptions: {a: {source: demo, url: "https://example.com", start: oldest}}}}
  push.subscriptions.a.signing: {push: {subscriptions: {a: {source: demo, url: "https://example.com", signing: morse}}}}
  push.subscriptions.a.on_failure: {push: {subscriptions: {a: {source: demo, url: "https://example.com", on_failure: skip}}}}
  push.subscriptions.a.ordered: {push: {subscriptions: {a: {source: demo, url: "https://example.com", ordered: sometimes}}}}
