//! Seeded traffic with the shape of Stripe's and GitHub's. A few customers send most of it, and
//! their events come in bursts, as a checkout or a pull request causes several.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

const CUSTOMERS: f64 = 300.0;
const NAMES: [&str; 8] = ["Ada", "Bob", "Chen", "Dana", "Emre", "Femi", "Gus", "Hana"];
const WORDS: [&str; 10] = [
    "fix", "add", "invoice", "test", "the", "cache", "for", "login", "tax", "retry",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    Stripe,
    GitHub,
}

impl Provider {
    /// The first is the most frequent.
    fn types(self) -> [&'static str; 4] {
        match self {
            Self::Stripe => [
                "invoice.paid",
                "charge.succeeded",
                "invoice.created",
                "charge.refunded",
            ],
            Self::GitHub => ["push", "pull_request", "check_run", "issues"],
        }
    }
}

/// All from which an event's body follows.
#[derive(Debug, Clone, Copy)]
pub struct Sent {
    pub provider: Provider,
    pub sequence: i64,
    pub event_type: &'static str,
    /// At GitHub, the repository.
    pub customer: u32,
    seed: u64,
}

/// `drift` from 0 to 1 says how far the rare types have become the frequent ones at the end.
pub fn traffic(provider: Provider, count: i64, drift: f64, rng: &mut StdRng) -> Vec<Sent> {
    let mut customer = 0;
    let mut sent = Vec::new();

    for sequence in 0..count {
        if rng.random_bool(0.5) {
            customer = CUSTOMERS.powf(rng.random()) as u32;
        }

        let mut rank = [0, 0, 0, 0, 1, 1, 1, 2, 2, 3][rng.random_range(0..10)];
        if rng.random_bool(drift * sequence as f64 / count as f64) {
            rank = 3 - rank;
        }

        let event_type = provider.types()[rank];
        sent.push(Sent {
            provider,
            sequence,
            event_type,
            customer,
            seed: rng.random(),
        });
    }
    sent
}

impl Sent {
    pub fn body(&self) -> Value {
        let rng = &mut StdRng::seed_from_u64(self.seed);
        match self.provider {
            Provider::Stripe => self.stripe(rng),
            Provider::GitHub => self.github(rng),
        }
    }

    fn time(&self) -> i64 {
        1_797_000_000 + 7 * self.sequence
    }

    fn name(&self) -> String {
        format!(
            "{} {}",
            NAMES[self.customer as usize % NAMES.len()],
            self.customer
        )
    }

    fn stripe(&self, rng: &mut StdRng) -> Value {
        let (kind, _) = self.event_type.split_once('.').expect("a family");
        let amount = [900, 1900, 4900, 9900][rng.random_range(0..4)] * rng.random_range(1..=6);
        let line = |rng: &mut StdRng| json!({"id": id("il", rng), "amount": amount, "quantity": rng.random_range(1..4)});

        let mut object = json!({
            "id": id(&kind[..2], rng),
            "object": kind,
            "amount": amount,
            "created": self.time(),
            "currency": (["eur", "usd", "eur", "gbp"][self.customer as usize % 4]),
            "customer": format!("cus_{:014x}", u64::from(self.customer) * 7_919_003),
            "customer_name": self.name(),
            "customer_email": format!("billing{}@example.com", self.customer),
            "description": words(1..6, rng),
            "discount": rng.random_bool(0.1).then(|| json!({"coupon": "WINTER", "percent_off": 10})),
            "disputed": false,
            "metadata": {"order_id": (self.sequence + 40_000).to_string()},
        });
        if kind == "invoice" {
            let lines: Vec<_> = (0..rng.random_range(1..4)).map(|_| line(rng)).collect();
            object["lines"] = json!({"object": "list", "data": lines, "has_more": false});
            object["billing_reason"] =
                (*["manual", "subscription_cycle"].choose(rng).expect("one")).into();
        } else {
            let brand = ["visa", "mastercard", "amex"][self.customer as usize % 3];
            let card = json!({"brand": brand, "last4": format!("{:04}", self.customer * 37), "exp_year": 2028 + self.customer % 4});
            object["payment_method_details"] = json!({"type": "card", "card": card});
            object["outcome"] =
                json!({"risk_score": rng.random_range(0..65), "type": "authorized"});
        }

        json!({
            "id": id("evt", rng),
            "object": "event",
            "api_version": "2026-12-16.endive",
            "created": self.time(),
            "data": {"object": object},
            "livemode": true,
            "pending_webhooks": rng.random_range(1..3),
            "request": {"id": rng.random_bool(0.6).then(|| id("req", rng))},
            "type": self.event_type,
        })
    }

    fn github(&self, rng: &mut StdRng) -> Value {
        let login = NAMES.choose(rng).expect("a name").to_lowercase();
        let user = json!({"login": login, "type": "User", "url": format!("https://api.github.com/users/{login}")});
        let repository = format!("service-{}", self.customer % 15);
        let number = self.sequence / 9 + rng.random_range(0..20);
        let commit = |rng: &mut StdRng| json!({"id": id("", rng), "message": words(2..9, rng), "modified": [words(1..2, rng)]});

        let mut body = match self.event_type {
            "push" => json!({
                "ref": format!("refs/heads/{}", words(1..2, rng)),
                "after": id("", rng),
                "forced": rng.random_bool(0.1),
                "commits": (0..rng.random_range(1..4)).map(|_| commit(rng)).collect::<Vec<_>>(),
                "head_commit": commit(rng),
            }),
            "check_run" => json!({
                "action": "completed",
                "check_run": {
                    "id": 9_000_000 + self.sequence,
                    "name": words(1..2, rng),
                    "conclusion": if rng.random_bool(0.8) { "success" } else { "failure" },
                },
            }),
            event_type => json!({
                "action": (["opened", "closed", "edited"][rng.random_range(0..3)]),
                event_type.trim_end_matches('s'): {
                    "number": number,
                    "title": words(2..9, rng),
                    "body": rng.random_bool(0.8).then(|| words(5..40, rng)),
                    "labels": (0..rng.random_range(0..3)).map(|_| json!({"name": words(1..2, rng)})).collect::<Vec<_>>(),
                    "user": user,
                    "updated_at": self.time(),
                },
            }),
        };

        body["repository"] = json!({
            "id": 7000 + self.customer % 15,
            "full_name": format!("acme/{repository}"),
            "html_url": format!("https://github.com/acme/{repository}"),
            "private": !self.customer.is_multiple_of(5),
            "pushed_at": self.time(),
            "size": 4_000 + self.sequence / 3,
        });
        body["sender"] = user;
        body
    }
}

fn id(prefix: &str, rng: &mut StdRng) -> String {
    format!("{prefix}_{:024x}", rng.random::<u128>() >> 32)
}

pub fn words(count: std::ops::Range<usize>, rng: &mut StdRng) -> String {
    let words: Vec<_> = (0..rng.random_range(count))
        .map(|_| WORDS[rng.random_range(0..WORDS.len())])
        .collect();
    words.join(" ")
}
