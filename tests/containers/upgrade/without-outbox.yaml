# For scenarios/upgrade/removed.rs, after the upgrade.
sources:
  demo: {verifier: publish}
  # The source of 1.x for first steps. It is now an ordinary one.
  try:
    verifier: {type: token, from: "query:key"}
    secret: a-key-of-the-previous-release
push:
  allow_destinations: [loopback, private]
