//! `soak`: runs the whole relay under a steady load, through failures and retention. Unlike the
//! other scenarios it judges itself. README.md has the schedule and the rules.

mod books;
mod event;
mod ledger;
mod listeners;
mod machine;
mod plot;
mod provider;
mod relay;
mod retention;
mod samples;
mod schedule;
mod subscriptions;

use crate::options::Options;
use crate::report::short;
use event::{BILLING, SHOP, secret};
use hooks_testkit::pg::StopMode;
use hooks_testkit::relay::Program;
use ledger::{Ledger, Run};
use provider::Provider;
use relay::Deployment;
use samples::{Measure, Samples};
use schedule::{SoakSchedule, Step};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use subscriptions::Subscription;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// How long to wait for the last events to be accepted, then for them to arrive, and then for
/// retention.
const PATIENCE: Duration = Duration::from_secs(300);
/// Samples per maintenance run, so that they cover the rise and fall of the live rows.
const SAMPLES_PER_UNIT: u32 = 12;
const SAMPLES_PER_PROGRESS_LINE: u32 = 6;
/// An old secret must outlast `sources set-secret`, which can wait five seconds for a killed
/// service.
const MIN_OVERLAP: Duration = Duration::from_secs(20);

pub async fn run(options: &Options) -> ExitCode {
    let logs = options.out.join("soak-logs");
    let _ = std::fs::remove_dir_all(&logs);
    if let Err(error) = std::fs::create_dir_all(&logs) {
        eprintln!("--out: cannot write to {}: {error}", options.out.display());
        return ExitCode::FAILURE;
    }

    let schedule = SoakSchedule::new(options);
    println!(
        "\n# soak\n\n{} events in {} min",
        schedule.events, options.minutes
    );

    let deployment = Deployment::start(&schedule, logs).await;
    let soak = Soak::start(schedule, options.out.clone(), deployment).await;

    let mut samples = Samples::default();
    tokio::select! {
        () = soak.load() => {}
        () = soak.observe(&mut samples) => {}
    }

    let results = soak.judge(&samples).await;
    soak.save(&samples, results);
    println!(
        "\nwritten: {0}.json, {0}.svg, {0}-logs",
        options.out.join("soak").display()
    );
    soak.conclude()
}

struct Soak {
    run: Arc<Run>,
    relay: Deployment,
    subscriptions: Vec<Arc<Subscription>>,
    /// The ledgers of the listeners and of the subscriptions.
    ledgers: Vec<Arc<Ledger>>,
    out: PathBuf,
    _listeners: JoinSet<()>,
}

impl Soak {
    async fn start(schedule: SoakSchedule, out: PathBuf, relay: Deployment) -> Self {
        let run = Arc::new(Run::new(schedule));
        let subscriptions = subscriptions::create(&run, &relay).await;

        let token = relay
            .hooksctl(&["tokens", "add", "--scope", SHOP, "--scope", BILLING])
            .await;
        let mut tasks = JoinSet::new();
        let mut ledgers = listeners::start(
            &run,
            relay.address(Program::Subscribe),
            token.trim(),
            &mut tasks,
        );
        ledgers.extend(
            subscriptions
                .iter()
                .map(|subscription| subscription.ledger.clone()),
        );

        Self {
            run,
            relay,
            subscriptions,
            ledgers,
            out,
            _listeners: tasks,
        }
    }

    /// Takes all steps while the provider sends its events.
    async fn load(&self) {
        let run = &self.run;
        let schedule = self.run.schedule;
        let provider = Provider::start(run, self.relay.address(Program::Ingest));

        for (at, step) in schedule.steps() {
            run.sleep_until(at).await;
            run.say(&step.label());
            match step {
                Step::OutageBegins => run.is_outage.store(true, Ordering::Relaxed),
                Step::OutageEnds => run.is_outage.store(false, Ordering::Relaxed),
                Step::Kill(program) => self.relay.kill(program).await,
                Step::Failover => self.relay.fail_over().await,
                Step::DatabaseOutage(length) => self.stop_database(length).await,
                Step::Rotation => self.rotate().await,
            }
        }

        let left = schedule.duration.saturating_sub(run.elapsed());
        if timeout(left + PATIENCE, provider.finish(schedule.events))
            .await
            .is_err()
        {
            run.fail(format!(
                "ingest accepted only {} events",
                run.accepted.count()
            ));
        }
    }

    async fn stop_database(&self, length: Duration) {
        let run = &self.run;
        let primary = self.relay.primary();
        primary.stop(StopMode::Immediate).await;
        run.is_database_down.store(true, Ordering::Relaxed);

        sleep(length).await;
        if !wait_for(async || run.held() > 0).await {
            run.fail(format!(
                "no event of {BILLING} got a 503 while the database was down"
            ));
        }

        primary.start_again().await;
        run.is_database_down.store(false, Ordering::Relaxed);
        run.say(&format!(
            "database back; {} events got a 503 and were not retried",
            run.held()
        ));
    }

    async fn rotate(&self) {
        let rotations = self.run.rotations_begun.fetch_add(1, Ordering::SeqCst) + 1;
        let file = self.relay.file("secret", &secret(rotations));
        let overlap = format!("{}s", self.run.schedule.unit.max(MIN_OVERLAP).as_secs());
        let options = ["--secret-file", &file, "--overlap", &overlap];

        self.relay
            .hooksctl(&[&["sources", "set-secret", SHOP], &options[..]].concat())
            .await;
        self.run.rotations_done.store(rotations, Ordering::SeqCst);

        for subscription in &self.subscriptions {
            self.relay
                .hooksctl(
                    &[
                        &["subscriptions", "set-secret", subscription.name()],
                        &options[..],
                    ]
                    .concat(),
                )
                .await;
        }
    }

    /// Takes samples until it is cancelled. It saves them with each progress line, in case the run
    /// is interrupted.
    async fn observe(&self, samples: &mut Samples) {
        let ledgers: Vec<&Ledger> = self.ledgers.iter().map(Arc::as_ref).collect();
        let measured = [
            &*self.run.accepted.name,
            listeners::MEASURED,
            subscriptions::MEASURED,
        ];

        let mut ticks =
            interval(Duration::from_secs(2).max(self.run.schedule.unit / SAMPLES_PER_UNIT));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            for _ in 0..SAMPLES_PER_PROGRESS_LINE {
                ticks.tick().await;
                samples
                    .take(&self.run, &self.relay, &ledgers, &measured)
                    .await;
            }

            self.run.say(&format!(
                "{} accepted, {} stored, {} not yet received, push takes {} ms, \
                 {} MiB of memory, {} failures",
                self.run.accepted.count(),
                samples.newest(Measure::Rows, Some("events")),
                samples.newest(Measure::Backlog, None),
                short(samples.newest(Measure::MedianLatency, Some(subscriptions::MEASURED))),
                short(samples.newest(Measure::Memory, None)),
                self.run.failures().len(),
            ));
            self.save(samples, Value::Null);
        }
    }

    /// Waits for the last deliveries and for retention, applies all rules, and returns the results.
    async fn judge(&self, samples: &Samples) -> Value {
        let run = &*self.run;
        run.say("waiting for the last deliveries");
        // After a timeout, the ledgers report what is missing.
        wait_for(async || self.ledgers.iter().all(|ledger| ledger.behind(run) == 0)).await;

        books::judge(run, &self.relay, &self.subscriptions).await;

        run.say("waiting for retention");
        let deleted = retention::judge(run, &self.relay).await;

        let accepted = run.accepted.count();
        let rejected = run.rejected.load(Ordering::Relaxed);
        run.say(&format!(
            "{accepted} events accepted, {deleted} deleted, {rejected} requests rejected\n"
        ));
        // In a short run, a busy machine can delay a new secret, or the provider's switch to it.
        if rejected > 0 && run.schedule.is_full() {
            run.fail(format!(
                "ingest rejected {rejected} requests with a valid signature"
            ));
        }

        for subscription in &self.subscriptions {
            subscription.judge_rotation(run);
        }
        let consumers: Vec<Value> = self
            .ledgers
            .iter()
            .map(|ledger| ledger.judge(run))
            .collect();
        let growth = samples.judge(run);

        json!({
            "passed": run.failures().is_empty(),
            "accepted": accepted,
            "deleted": deleted,
            "rejected": rejected,
            "held": run.held(),
            "consumers": consumers,
            "growth_is_judged": run.schedule.is_full(),
            "growth": growth,
        })
    }

    /// Writes the JSON, the chart and the logs. `results` is null until the run has ended.
    fn save(&self, samples: &Samples, results: Value) {
        let schedule = &self.run.schedule;
        let steps = schedule.steps().into_iter();
        let steps: Value = steps
            .map(|(at, step)| json!({"seconds": at.as_secs_f64(), "step": step.label()}))
            .collect();
        let all = json!({
            "scenario": "soak",
            "processors": std::thread::available_parallelism().map_or(0, usize::from),
            "seconds": schedule.duration.as_secs(),
            "results": results,
            "failures": self.run.failures(),
            "steps": steps,
            "series": samples.to_json(),
        });

        write(&self.out.join("soak.json"), &format!("{all:#}\n"));
        write(&self.out.join("soak.svg"), &plot::draw(schedule, samples));
        self.relay.save_logs();
    }

    fn conclude(&self) -> ExitCode {
        let failures = self.run.failures();
        if failures.is_empty() {
            println!(
                "passed{}",
                if self.run.schedule.is_full() {
                    ""
                } else {
                    " (too short to judge growth)"
                }
            );
            return ExitCode::SUCCESS;
        }

        self.relay.print_last_lines();
        eprintln!("\nfailed:\n  {}", failures.join("\n  "));
        ExitCode::FAILURE
    }
}

/// Waits until the condition is true. Returns false if that takes longer than [`PATIENCE`].
async fn wait_for(condition: impl AsyncFn() -> bool) -> bool {
    let began = Instant::now();
    while !condition().await {
        if began.elapsed() > PATIENCE {
            return false;
        }
        sleep(Duration::from_millis(500)).await;
    }
    true
}

fn write(path: &Path, text: &str) {
    if let Err(error) = std::fs::write(path, text) {
        eprintln!("--out: cannot write {}: {error}", path.display());
    }
}
