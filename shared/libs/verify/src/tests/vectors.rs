//! Verifies the recorded requests in `tests/vectors/` and compares the verdicts with the expected
//! ones.

use crate::ExposeSecret as _;
use crate::presets::override_keys;
use crate::request::recorded::RecordedRequest;
use crate::{ChallengeResponse, CompiledVerifier, SettingsError, Verdict, Verifier};
use serde::Deserialize;
use serde_json::Value;
use time::OffsetDateTime;

/// A recorded request with its expected verdict.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Vector {
    #[serde(flatten)]
    pub(super) recorded: RecordedRequest,
    pub(super) name: String,
    pub(super) expect: String,
    #[serde(default)]
    pub(super) also_ok: Vec<String>,
    response: Option<Value>,
    stores_secret: Option<String>,
    /// The expected signed time of a genuine request.
    timestamp: Option<i64>,
}

/// First the vectors from the providers' documentation and libraries, then our own for handshakes
/// and remaining cases.
pub(super) fn all() -> Vec<Vector> {
    let read = |text: &str| serde_json::from_str::<Vec<Vector>>(text).unwrap();
    let mut vectors = read(include_str!("../../../../../tests/vectors/signatures.json"));
    vectors.extend(read(include_str!(
        "../../../../../tests/vectors/relay.json"
    )));
    vectors
}

impl Vector {
    pub(super) fn now(&self) -> OffsetDateTime {
        self.recorded.timestamp().unwrap()
    }

    /// How the verdict differs from the expected one. `None` if it does not.
    pub(super) fn complaint(&self) -> Option<String> {
        let compiled = Verifier::compile(&self.recorded.settings());
        self.complaint_about(compiled)
    }

    fn complaint_about(
        &self,
        compiled: Result<CompiledVerifier, Vec<SettingsError>>,
    ) -> Option<String> {
        let parts = self.recorded.request().unwrap();
        let verdict = match compiled {
            Ok(compiled) => compiled.verifier.verify(&parts.as_request(), self.now()),
            Err(errors) => return self.verdict_mismatch("config_error", &format!("{errors:?}")),
        };

        if let Verdict::Challenge(response) = &verdict
            && let Some(complaint) = self.response_mismatch(response)
        {
            return Some(complaint);
        }

        if let Verdict::Ok(verified) = &verdict
            && let Some(expected) = self.timestamp
            && verified.timestamp.map(OffsetDateTime::unix_timestamp) != Some(expected)
        {
            return Some(format!(
                "signed at {:?}, not {expected}",
                verified.timestamp
            ));
        }

        self.verdict_mismatch(verdict.as_str(), &format!("{verdict:?}"))
    }

    fn verdict_mismatch(&self, verdict: &str, explanation: &str) -> Option<String> {
        if verdict == self.expect || self.also_ok.iter().any(|other| other == verdict) {
            return None;
        }
        Some(format!(
            "expected {}, got {verdict}: {explanation}",
            self.expect
        ))
    }

    /// As [`Self::complaint`], with another scheme in place of the preset.
    pub(super) fn complaint_under(&self, verifier: &Value) -> Option<String> {
        let mut recorded = self.recorded.clone();
        let mut verifier = verifier.clone();

        // The keys that the record sets next to its preset still apply.
        if let Some(Value::Object(own_keys)) = &recorded.config
            && own_keys.contains_key("preset")
            && let Value::Object(table) = &mut verifier
        {
            override_keys(table, own_keys);
        }

        recorded.config = Some(verifier);
        self.complaint_about(Verifier::compile(&recorded.settings()))
    }

    fn response_mismatch(&self, response: &ChallengeResponse) -> Option<String> {
        let expected = self.response.as_ref()?;
        if expected["status"] != response.status
            || expected["body"].as_str() != std::str::from_utf8(&response.body).ok()
        {
            return Some(format!("expected {expected}, got {response:?}"));
        }

        for (name, value) in expected["headers"].as_object().into_iter().flatten() {
            let is_present = response.headers.iter().any(|(header, text)| {
                header.eq_ignore_ascii_case(name) && text == value.as_str().unwrap()
            });
            if !is_present {
                return Some(format!("no header {name}: {value} in {response:?}"));
            }
        }

        let stored = response
            .store_secret
            .as_ref()
            .map(|secret| secret.expose_secret().to_owned());
        if stored != self.stores_secret {
            return Some("another secret is stored".to_owned());
        }
        None
    }
}

#[test]
fn every_vector_gets_the_expected_verdict() {
    let vectors = all();

    let wrong: Vec<String> = vectors
        .iter()
        .filter_map(|vector| {
            let complaint = vector.complaint()?;
            Some(format!(
                "{} / {}: {complaint}",
                vector.recorded.provider.as_deref().unwrap_or("-"),
                vector.name
            ))
        })
        .collect();

    assert!(
        wrong.is_empty(),
        "{} of {} vectors:\n{}",
        wrong.len(),
        vectors.len(),
        wrong.join("\n")
    );
}
