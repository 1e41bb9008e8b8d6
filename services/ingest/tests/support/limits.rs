//! A configuration with small limits.

pub const SMALL: &str = "
sources:
  small: {verifier: github, secret: s3cret-of-the-tests, body_size_limit: 1KiB}
  large: {verifier: github, secret: s3cret-of-the-tests, body_size_limit: 4MiB}
  usual: {verifier: {preset: github, body_size_limit: 1MiB}, secret: s3cret-of-the-tests}
  hub: {verifier: github, secret: s3cret-of-the-tests}
ingest: {byte_budget: 2MiB}
";
