//! The sources that the tests of `send` use.

use super::relay::SECRET;

pub const OTHERS: &str = concat!(
    "  stripe:\n    verifier: stripe\n    secret: whsec_stripe_secret_of_the_tests\n",
    "  github:\n    verifier: github\n    secret: github-secret-of-the-tests\n",
    "  slack:\n    verifier: slack\n    secret: slack-secret-of-the-tests-0123\n",
);

/// A `hooks.yaml` with one source for each preset, named after it.
pub fn config_with(presets: &[&str]) -> String {
    let sources: String = presets.iter().copied().map(source_entry).collect();
    format!("public_url: https://relay.example\nsources:\n{sources}")
}

/// The line of `hooks.yaml` for a source of this preset, with a secret of the form that it needs.
fn source_entry(preset: &str) -> String {
    let verifier = match preset {
        "braintree" => "{preset: braintree, public_key: pub}",
        _ => preset,
    };
    let secret = match preset {
        "adyen" | "adyen_platform" | "airtable" | "contentful" => &"0123456789abcdef".repeat(4),
        "chargebee" | "postmark" | "generic_basic" => "hook:a-long-enough-password",
        "braintree" => "a-private-key-of-some-length",
        _ => SECRET,
    };
    format!("  {preset}: {{verifier: {verifier}, secret: '{secret}'}}\n")
}
