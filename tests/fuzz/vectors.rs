//! Recorded requests with random changes.

use crate::random::Random;
use hooks_verify::doctor::{self, Case};
use hooks_verify::{OwnedRequest, RecordedRequest, Verdict, Verifier, VerifierSettings};
use time::OffsetDateTime;

/// A recorded request, with the verifier and the time for which it was recorded.
pub struct TestVector {
    pub parts: OwnedRequest,
    settings: VerifierSettings,
    pub now: OffsetDateTime,
    pub verifier: Verifier,
}

/// Loads the recorded requests whose settings compile.
pub fn load() -> Vec<TestVector> {
    let read =
        |text: &str| serde_json::from_str::<Vec<RecordedRequest>>(text).expect("vectors in JSON");
    let mut all = read(include_str!("../vectors/signatures.json"));
    all.extend(read(include_str!("../vectors/relay.json")));
    all.iter().filter_map(entry).collect()
}

fn entry(recorded: &RecordedRequest) -> Option<TestVector> {
    let settings = recorded.settings();
    let verifier = Verifier::compile(&settings).ok()?.verifier;
    Some(TestVector {
        parts: recorded.request().ok()?,
        now: recorded.timestamp()?,
        settings,
        verifier,
    })
}

pub fn run(entries: &[TestVector], random: &mut Random) {
    let entry = random.pick(entries);
    let mut parts = entry.parts.clone();
    for _ in 0..1 + random.below(3) {
        change(&mut parts, entries, random);
    }

    let verdict = verify_and_check(&entry.verifier, &parts, entry.now);

    // The doctor is slow, because it tries many possible causes, so run it less often.
    if random.one_in(40) {
        let case = Case {
            settings: &entry.settings,
            request: &parts,
            now: entry.now,
            others: &[],
        };
        let diagnosis = doctor::examine(&case);
        assert_eq!(diagnosis.verdict, verdict.as_str(), "the doctor disagrees");
        assert!(!diagnosis.reasons.is_empty(), "the doctor gives no reason");
    }
}

fn change(parts: &mut OwnedRequest, entries: &[TestVector], random: &mut Random) {
    let header = random.below(parts.headers.len());
    match random.below(9) {
        0 => random.mutate(&mut parts.body),
        1 => parts.body = random.pick(entries).parts.body.clone(),
        2 if !parts.headers.is_empty() => drop(parts.headers.remove(header)),
        3 if !parts.headers.is_empty() => random.mutate(&mut parts.headers[header].1),
        4 if !parts.headers.is_empty() => {
            let mut repetition = parts.headers[header].clone();
            if random.one_in(2) {
                random.mutate(&mut repetition.1);
            }
            parts.headers.push(repetition);
        }
        5 if !parts.headers.is_empty() => random.mutate(&mut parts.headers[header].0),
        6 => {
            let mut target = std::mem::take(&mut parts.target).into_bytes();
            random.mutate(&mut target);
            parts.target = String::from_utf8_lossy(&target).into_owned();
        }
        7 => {
            parts.method =
                (*random.pick(&["GET", "POST", "OPTIONS", "HEAD", "", "PÖST"])).to_owned()
        }
        _ => parts
            .headers
            .extend(random.pick(entries).parts.headers.iter().cloned()),
    }
}

/// Verifies a request and checks the rules that apply to every verdict.
pub fn verify_and_check(verifier: &Verifier, parts: &OwnedRequest, now: OffsetDateTime) -> Verdict {
    let request = parts.as_request();
    let _ = verifier.required_keys(&request);

    let verdict = verifier.verify(&request, now);
    let repetition = verifier.verify(&request, now);
    assert_eq!(
        format!("{verdict:?}"),
        format!("{repetition:?}"),
        "two different verdicts for one request"
    );

    match &verdict {
        Verdict::Ok(verified) => {
            let _ = verified
                .dedupe
                .as_ref()
                .map(|dedupe| dedupe.key(verified.duplicate_policy, &[0; 32]));
            let texts = verified.provider_id.iter().chain(&verified.event_type);
            for text in texts {
                assert!(
                    !text.chars().any(char::is_control),
                    "a control character in {text:?}"
                );
            }
        }
        Verdict::Challenge(response) => {
            assert!(
                (200..300).contains(&response.status),
                "the response to a challenge is {}",
                response.status
            );
            for (name, value) in &response.headers {
                let breaks = |text: &str| text.contains(['\r', '\n', '\0']);
                assert!(
                    !breaks(name) && !breaks(value),
                    "header injection: {name}: {value:?}"
                );
            }
        }
        Verdict::Rejected(rejection) => {
            let status = verifier.reject_status(rejection.reason);
            assert!(
                status >= 400 && !matches!(status, 404 | 410),
                "rejected with {status}"
            );
        }
    }

    verdict
}
