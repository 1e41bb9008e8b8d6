push: {allow_destinations: [loopback]}
sources:
  orders: {verifier: publish}
  try:
    verifier: {type: token, from: "query:key"}
    secret: a-key-of-1.2.0
