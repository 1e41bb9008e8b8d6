//! Runs the rule on simulated incidents, and counts how often it is right and wrong.
//!
//! `HOOKS_TEST_INCIDENTS` says how often each kind of incident happens.

mod traffic;

use super::conditions::{JsonType, ValueTest};
use super::parts::{self, RuleRunner};
use super::rule::{self, Bodies, Pattern, RequiredShare, SharedFeature};
use super::samples::{MAX_EVENTS, SampledEvent, Samples, neighbours_per_side};
use crate::http::error::Error;
use futures_util::FutureExt as _;
use hooks_filter::Json;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use traffic::{Provider, Sent, traffic, words};

/// A kind of event that the handler can't deal with.
struct Bug {
    provider: Provider,
    /// The beginning of the types that can have it.
    types: &'static str,
    /// The field that a finding should name, and how. Empty for the whole body.
    field: &'static str,
    is_expected: fn(&ValueTest) -> bool,
    /// Makes an ordinary body one that fails.
    plant: fn(&mut Value, &mut StdRng),
}

const fn stripe(
    types: &'static str,
    field: &'static str,
    is_expected: fn(&ValueTest) -> bool,
    plant: fn(&mut Value, &mut StdRng),
) -> Bug {
    Bug {
        provider: Provider::Stripe,
        types,
        field,
        is_expected,
        plant,
    }
}

const fn github(
    types: &'static str,
    field: &'static str,
    is_expected: fn(&ValueTest) -> bool,
    plant: fn(&mut Value, &mut StdRng),
) -> Bug {
    Bug {
        provider: Provider::GitHub,
        types,
        field,
        is_expected,
        plant,
    }
}

fn object(body: &mut Value) -> &mut Value {
    &mut body["data"]["object"]
}

/// One for each condition.
static BUGS: [Bug; 17] = [
    stripe(
        "",
        "data.object.customer",
        |test| *test == ValueTest::Word("null"),
        |body, _| object(body)["customer"] = Value::Null,
    ),
    stripe(
        "charge",
        "data.object.disputed",
        |test| *test == ValueTest::Word("true"),
        |body, _| object(body)["disputed"] = true.into(),
    ),
    github(
        "push",
        "head_commit",
        |test| *test == ValueTest::Missing,
        |body, _| {
            body.as_object_mut()
                .expect("an object")
                .remove("head_commit");
        },
    ),
    github(
        "push",
        "commits",
        |test| *test == ValueTest::Empty(JsonType::List),
        |body, _| body["commits"] = json!([]),
    ),
    stripe(
        "",
        "data.object.metadata",
        |test| *test == ValueTest::Empty(JsonType::Object),
        |body, _| object(body)["metadata"] = json!({}),
    ),
    stripe(
        "invoice",
        "data.object.customer_email",
        |test| *test == ValueTest::Empty(JsonType::String),
        |body, _| object(body)["customer_email"] = "".into(),
    ),
    stripe(
        "",
        "data.object.currency",
        |test| *test == ValueTest::Text("jpy".into()),
        |body, _| object(body)["currency"] = "jpy".into(),
    ),
    github(
        "",
        "installation",
        |test| *test == ValueTest::Present,
        |body, rng| body["installation"] = json!({"id": rng.random::<u32>()}),
    ),
    stripe(
        "",
        "data.object.customer",
        |test| *test == ValueTest::JsonType(JsonType::Object),
        |body, _| {
            let id = object(body)["customer"].take();
            object(body)["customer"] = json!({"id": id, "object": "customer"});
        },
    ),
    stripe(
        "",
        "data.object.customer_name",
        |test| *test == ValueTest::NonAscii,
        |body, rng| {
            object(body)["customer_name"] = format!("Zoë {}", rng.random::<u8>()).into();
        },
    ),
    github(
        "pull_request",
        "",
        |test| *test == ValueTest::Emoji,
        |body, rng| {
            let field = ["title", "body"][rng.random_range(0..2)];
            body["pull_request"][field] = format!("{} 🎉", words(2..6, rng)).into();
        },
    ),
    stripe(
        "invoice",
        "data.object.lines.data",
        |test| *test == ValueTest::Longer(JsonType::List),
        |body, rng| {
            let lines = &mut object(body)["lines"]["data"];
            *lines = vec![lines[0].clone(); rng.random_range(11..20)].into();
        },
    ),
    github(
        "pull_request",
        "pull_request.title",
        |test| *test == ValueTest::Longer(JsonType::String),
        |body, rng| {
            body["pull_request"]["title"] = words(30..50, rng).into();
        },
    ),
    github(
        "",
        "",
        |test| *test == ValueTest::Larger,
        |body, rng| {
            let field = ["html_url", "full_name"][rng.random_range(0..2)];
            body["repository"][field] = "x".repeat(rng.random_range(2_000..4_000)).into();
        },
    ),
    stripe(
        "",
        "data.object.amount",
        |test| *test == ValueTest::Above,
        |body, rng| object(body)["amount"] = rng.random_range(1_000_000..9_000_000).into(),
    ),
    stripe(
        "invoice",
        "data.object.amount",
        |test| *test == ValueTest::Below,
        |body, rng| object(body)["amount"] = rng.random_range(-9_000..0).into(),
    ),
    // A type that the handler doesn't know.
    github("issues", "type", |_| false, |_, _| {}),
];

/// What has happened to a subscription.
struct Incident {
    sent: Vec<Sent>,
    failed: BTreeSet<i64>,
    /// Each bug, with the events that have its condition.
    bugs: Vec<(&'static Bug, BTreeSet<i64>)>,
}

impl Incident {
    fn without_bug(sent: Vec<Sent>, mut fails: impl FnMut(&Sent) -> bool) -> Self {
        let failed = sent
            .iter()
            .filter(|sent| fails(sent))
            .map(|sent| sent.sequence)
            .collect();
        Self {
            sent,
            failed,
            bugs: Vec::new(),
        }
    }

    /// The bugs are deployed after a while, and other deliveries fail now and then.
    fn with_bugs(bugs: &[&'static Bug], rng: &mut StdRng) -> Self {
        let sent = traffic(bugs[0].provider, rng.random_range(400..1_500), 0.3, rng);
        let share_of = |bug: &&Bug| {
            if bug.field == "type" {
                1.0
            } else {
                rng.random_range(0.03..0.15)
            }
        };
        let shares: Vec<f64> = bugs.iter().map(share_of).collect();
        let deployed_at = rng.random_range(0..200);

        let mut incident = Self::without_bug(sent, |_| false);
        for (&bug, share) in bugs.iter().zip(shares) {
            incident.add_bug(bug, share, deployed_at, rng);
        }
        incident
    }

    fn add_bug(&mut self, bug: &'static Bug, share: f64, deployed_at: i64, rng: &mut StdRng) {
        // Some conditions belong to certain customers, and so come in bursts.
        let is_by_customer = rng.random_bool(0.3);
        let customers: Vec<bool> = (0..=300).map(|_| rng.random_bool(share)).collect();

        let mut planted = BTreeSet::new();
        for sent in &self.sent {
            let is_chosen = if is_by_customer {
                customers[sent.customer as usize]
            } else {
                rng.random_bool(share)
            };
            let has_condition = is_chosen && sent.event_type.starts_with(bug.types);
            if has_condition {
                planted.insert(sent.sequence);
            }
            if sent.sequence >= deployed_at && (has_condition || rng.random_bool(0.002)) {
                self.failed.insert(sent.sequence);
            }
        }
        self.bugs.push((bug, planted));
    }

    fn body(&self, sequence: i64) -> String {
        let mut body = self.sent[sequence as usize].body();
        for (bug, planted) in &self.bugs {
            if planted.contains(&sequence) {
                (bug.plant)(&mut body, &mut StdRng::seed_from_u64(sequence as u64));
            }
        }
        body.to_string()
    }

    fn has_bug(&self, matches: impl Fn(&Bug) -> bool) -> bool {
        self.bugs.iter().any(|(bug, _)| matches(bug))
    }

    /// The failures for each error, the most frequent first. Each bug has its own. Other failures
    /// have one for each type of event, which is the grouping that most invites a false claim.
    fn errors(&self) -> Vec<Vec<i64>> {
        let mut by_error: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
        for sequence in &self.failed {
            let bug = self
                .bugs
                .iter()
                .find(|(_, planted)| planted.contains(sequence));
            let error = match bug {
                Some((bug, _)) => bug.field,
                None => self.sent[*sequence as usize].event_type,
            };
            by_error.entry(error).or_default().push(*sequence);
        }

        let mut errors = Vec::from_iter(by_error.into_values());
        errors.sort_by_key(|sequences| Reverse(sequences.len()));
        errors
    }

    /// The failed events and their delivered neighbours, as the inspector's statements read them.
    fn events(&self) -> (Vec<SampledEvent>, Vec<SampledEvent>) {
        let failed: Vec<i64> = self.failed.iter().rev().take(MAX_EVENTS).copied().collect();
        let reach = neighbours_per_side(failed.len()) as i64;
        let mut around: BTreeSet<i64> = failed
            .iter()
            .flat_map(|failure| failure - reach..=failure + reach)
            .collect();
        around.retain(|sequence| {
            (0..self.sent.len() as i64).contains(sequence) && !self.failed.contains(sequence)
        });

        // These bodies are too small for the limits, so only the chosen ones need their size.
        let event = |sequence: i64| SampledEvent {
            sequence,
            event_type: Some(self.sent[sequence as usize].event_type.to_owned()),
            header_bytes: 0,
            body_bytes: 0,
        };
        (
            failed.into_iter().map(event).collect(),
            around.into_iter().map(event).collect(),
        )
    }
}

/// Applies the rule to an incident, and makes each body when it is first needed.
struct Examination<'a> {
    incident: &'a Incident,
    bodies: Bodies,
    sizes: HashMap<i64, usize>,
    applications: usize,
    /// Whether the first application, which takes all failures as one, has named a bug.
    is_named_undivided: bool,
}

impl RuleRunner for Examination<'_> {
    async fn apply_rule(
        &mut self,
        mut samples: Samples,
        share: RequiredShare,
    ) -> Result<Option<Pattern>, Error> {
        let failures = samples.failed.iter_mut().map(|failure| &mut failure.event);
        for event in failures.chain(&mut samples.delivered) {
            let sequence = event.sequence;
            event.body_bytes = *self.sizes.entry(sequence).or_insert_with(|| {
                let body = self.incident.body(sequence);
                let size = body.len();
                self.bodies
                    .insert(sequence, Json::parse(body.into()).expect("JSON"));
                size
            });
        }

        let pattern = rule::find(&samples, share, &self.bodies, &|_| false);
        if self.applications == 0
            && let Some(pattern) = &pattern
        {
            self.is_named_undivided = self.incident.has_bug(|bug| names_bug(&pattern.shared, bug));
        }
        self.applications += 1;
        Ok(pattern)
    }
}

/// A receiver with this many bugs, each in another field.
fn several_bugs(count: usize, rng: &mut StdRng) -> Incident {
    let mut bugs: Vec<&'static Bug> = Vec::new();
    while bugs.len() < count {
        let bug = &BUGS[rng.random_range(0..BUGS.len())];
        let goes_with = |other: &&Bug| other.provider == bug.provider && other.field != bug.field;
        if bugs.iter().all(goes_with) {
            bugs.push(bug);
        }
    }
    Incident::with_bugs(&bugs, rng)
}

fn any_traffic(drift: f64, rng: &mut StdRng) -> Vec<Sent> {
    let provider = [Provider::Stripe, Provider::GitHub][rng.random_range(0..2)];
    traffic(provider, rng.random_range(600..2_000), drift, rng)
}

/// Lets one customer send most events of a period, and returns that period.
fn add_burst(sent: &mut [Sent], rng: &mut StdRng) -> std::ops::Range<i64> {
    let start = rng.random_range(100..300);
    let period = start..start + rng.random_range(50..300);
    for sequence in period.clone() {
        if rng.random_bool(0.9) {
            sent[sequence as usize].customer = 299;
        }
    }
    period
}

fn random_failures(rng: &mut StdRng) -> Incident {
    let share = rng.random_range(0.01..0.3);
    Incident::without_bug(any_traffic(0.0, rng), |_| rng.random_bool(share))
}

/// The receiver is down once or flaps, while the mix of types changes.
fn outage_during_drift(rng: &mut StdRng) -> Incident {
    let sent = any_traffic(1.0, rng);
    let start = sent.len() as i64 - rng.random_range(50..400);
    let cycle = [i64::MAX, 12, 30][rng.random_range(0..3)];
    Incident::without_bug(sent, |sent| {
        sent.sequence >= start && (sent.sequence - start) % cycle < cycle / 3 * 2
    })
}

/// The only instance restarts, or one of several.
fn restart_during_burst(rng: &mut StdRng) -> Incident {
    let mut sent = any_traffic(0.0, rng);
    let burst = add_burst(&mut sent, rng);
    let share = [1.0, 0.9, 0.5][rng.random_range(0..3)];
    Incident::without_bug(sent, |sent| {
        burst.contains(&sent.sequence) && rng.random_bool(share)
    })
}

/// A token bucket that only a burst empties, and that doesn't respond with 429.
fn rate_limit(rng: &mut StdRng) -> Incident {
    let mut sent = any_traffic(0.0, rng);
    let burst = add_burst(&mut sent, rng);
    let refill_in_burst = rng.random_range(0.1..0.7);

    let mut tokens: f64 = 10.0;
    Incident::without_bug(sent, |sent| {
        tokens += if burst.contains(&sent.sequence) {
            refill_in_burst
        } else {
            1.5
        };
        let is_rejected = tokens < 1.0;
        tokens = if is_rejected {
            tokens
        } else {
            tokens.min(10.0) - 1.0
        };
        is_rejected
    })
}

/// The receiver fails for a part of the events of one type, for a reason outside the payload.
fn flaky_handler_of_one_type(rng: &mut StdRng) -> Incident {
    let sent = any_traffic(0.5, rng);
    let (event_type, share) = (sent[0].event_type, rng.random_range(0.1..0.8));
    Incident::without_bug(sent, |sent| {
        sent.event_type == event_type && rng.random_bool(share)
    })
}

/// Whether a finding names the bug as its first condition.
fn names_bug(shared: &SharedFeature, bug: &Bug) -> bool {
    match shared {
        SharedFeature::Types(types) => bug.field == "type" && types == &[bug.types],
        SharedFeature::Content { conditions, .. } => {
            conditions[0].path.join(".") == bug.field && (bug.is_expected)(&conditions[0].test)
        }
    }
}

/// Whether a finding is a true hint in other words: another test of the bug's field, that field
/// among the three that are shown, or the size that follows from it.
fn is_equivalent(shared: &SharedFeature, bug: &Bug) -> bool {
    let SharedFeature::Content { conditions, .. } = shared else {
        return false;
    };
    conditions.iter().take(3).any(|condition| {
        condition.path.join(".") == bug.field
            || (bug.field.is_empty() && (bug.is_expected)(&condition.test))
    })
}

#[derive(Debug, Default)]
struct Score {
    records_errors: bool,
    incidents: usize,
    bugs: usize,
    named: usize,
    /// How many bugs the rule names without dividing the failures into parts.
    named_undivided: usize,
    equivalent: usize,
    false_claims: usize,
}

impl Score {
    fn add(&mut self, incident: &Incident) {
        let (failed, neighbours) = incident.events();
        let mut examination = Examination {
            incident,
            bodies: Bodies::new(),
            sizes: HashMap::new(),
            applications: 0,
            is_named_undivided: false,
        };
        let mut errors = Vec::new();
        if self.records_errors {
            errors = incident.errors();
        }

        let result = parts::find(&mut examination, &failed, &errors, &neighbours).now_or_never();
        let Some(Ok(patterns)) = result else {
            panic!("a simulation neither waits nor fails");
        };
        assert!(examination.applications <= 7 + errors.len().min(3));

        self.incidents += 1;
        self.bugs += incident.bugs.len();
        self.named_undivided += usize::from(examination.is_named_undivided);

        for Pattern { shared, .. } in patterns {
            if incident.has_bug(|bug| names_bug(&shared, bug)) {
                self.named += 1;
            } else if incident.has_bug(|bug| is_equivalent(&shared, bug)) {
                self.equivalent += 1;
            } else {
                let fields: Vec<_> = incident.bugs.iter().map(|(bug, _)| bug.field).collect();
                println!("false, for {fields:?}: {shared:?}");
                self.false_claims += 1;
            }
        }
    }
}

#[test]
fn planted_bugs_are_named_and_fewer_than_one_claim_in_a_hundred_is_false() {
    simulate(false);
}

#[test]
fn recorded_errors_keep_false_claims_below_one_in_a_hundred() {
    simulate(true);
}

fn simulate(records_errors: bool) {
    let default_rounds = hooks_testkit::small_or_full(2, 8);
    let rounds: u64 = hooks_testkit::size("HOOKS_TEST_INCIDENTS", default_rounds);
    let [mut many, mut few, mut two, mut three, mut innocent] = [(); 5].map(|()| Score {
        records_errors,
        ..Score::default()
    });

    for (number, bug) in (0..).zip(&BUGS) {
        let named_before = many.named + few.named;
        for round in 0..rounds {
            let incident =
                Incident::with_bugs(&[bug], &mut StdRng::seed_from_u64(round * 100 + number));
            let score = if incident.failed.len() >= 20 {
                &mut many
            } else {
                &mut few
            };
            score.add(&incident);
        }
        assert!(
            many.named + few.named > named_before,
            "bug {number} was never named"
        );
    }

    for round in 0..2 * rounds {
        let rng = &mut StdRng::seed_from_u64(round * 100 + 40);
        two.add(&several_bugs(2, rng));
        three.add(&several_bugs(3, rng));
    }

    let troubles = [
        random_failures,
        outage_during_drift,
        restart_during_burst,
        rate_limit,
        flaky_handler_of_one_type,
    ];
    for (number, trouble) in (50..).zip(troubles) {
        for round in 0..2 * rounds {
            innocent.add(&trouble(&mut StdRng::seed_from_u64(round * 100 + number)));
        }
    }

    println!("one bug, 20 or more failures: {many:?}");
    println!("one bug, fewer failures: {few:?}");
    println!("two bugs: {two:?}");
    println!("three bugs: {three:?}");
    println!("no cause in the payload: {innocent:?}");

    let scores = [&many, &few, &two, &three, &innocent];
    let false_claims: usize = scores.iter().map(|score| score.false_claims).sum();
    let true_claims: usize = scores
        .iter()
        .map(|score| score.named + score.equivalent)
        .sum();
    println!("{false_claims} false and {true_claims} true claims");

    assert!(100 * false_claims < false_claims + true_claims);
    assert!(10 * many.named >= 7 * many.incidents);
    for single in [&many, &few] {
        assert!(single.named >= single.named_undivided);
    }
    for several in [&two, &three] {
        assert!(several.named > several.named_undivided);
        assert!(3 * several.named >= several.bugs);
    }
}
