//! Fuzzes signature verification, filters, the scanner for broken JSON and the reading of handlers'
//! errors on stable Rust. The input is changed recorded requests and tokens, random verifier
//! settings and templates, form and JSON bodies, escapes, random filters, and error pages.
//! Nothing must panic, and the results must agree with independent parsers.
//!
//! Run it with `cargo run --release -p hooks-fuzz -- --seconds 300`, or with `--cases N` instead
//! of a time. A finding prints its seed and case. Run that case again with `--seed S --case N`.

mod app_store;
mod bodies;
mod filters;
mod handler_errors;
mod json;
mod random;
mod schemes;
mod vectors;

use random::Random;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

struct Corpus {
    vectors: Vec<vectors::TestVector>,
}

impl Corpus {
    fn load() -> Self {
        Self {
            vectors: vectors::load(),
        }
    }

    fn run(&self, seed: u64, case: u64) {
        let mut random = Random::new(seed, case);
        match case % 7 {
            // A chain of certificates takes milliseconds to verify, so it gets fewer cases.
            0 if random.one_in(5) => app_store::run(&self.vectors, &mut random),
            0 => vectors::run(&self.vectors, &mut random),
            1 => schemes::run(&mut random),
            2 => schemes::round_trip(&mut random),
            3 => filters::run(&mut random),
            4 => handler_errors::run(&mut random),
            5 => json::run(&mut random),
            _ => bodies::run(&mut random),
        }
    }
}

/// The maximum duration of one case, even on a busy machine.
const SLOW: Duration = Duration::from_secs(10);

/// Runs cases while `should_run` accepts their number.
///
/// Returns the number of cases, or the number and message of the first finding.
fn fuzz(seed: u64, should_run: impl Fn(u64) -> bool) -> Result<u64, (u64, String)> {
    let corpus = Corpus::load();

    let mut case = 0;
    while should_run(case) {
        let began = Instant::now();
        catch_unwind(AssertUnwindSafe(|| corpus.run(seed, case)))
            .map_err(|panic| (case, message(&*panic)))?;
        if began.elapsed() > SLOW {
            return Err((case, format!("took {:?}", began.elapsed())));
        }
        case += 1;
    }
    Ok(case)
}

fn message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_default()
}

/// Returns the number that follows `flag` on the command line.
fn number_option(flag: &str) -> Option<u64> {
    let text = std::env::args()
        .skip_while(|argument| argument != flag)
        .nth(1)?;
    let Ok(number) = text.parse() else {
        panic!("{flag} takes a number");
    };
    Some(number)
}

fn main() {
    let seed = number_option("--seed").unwrap_or_else(rand::random);
    if let Some(case) = number_option("--case") {
        return Corpus::load().run(seed, case);
    }

    let result = if let Some(cases) = number_option("--cases") {
        fuzz(seed, |case| case < cases)
    } else {
        let seconds = number_option("--seconds").unwrap_or(60);
        println!("seed {seed}, {seconds} s");

        let start = Instant::now();
        fuzz(seed, |_| start.elapsed() < Duration::from_secs(seconds))
    };

    match result {
        Ok(cases) => println!("{cases} cases, no finding"),
        Err((case, message)) => {
            println!("finding: --seed {seed} --case {case}: {message}");
            std::process::exit(1);
        }
    }
}
