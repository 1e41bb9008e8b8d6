//! The command line.

use crate::meter::Meter;
use clap::{Parser, ValueEnum};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Scenario {
    Backfill,
    Backlog,
    Defaults,
    Fanout,
    Forward,
    Idle,
    Ingest,
    Ordering,
    Push,
    PushFilter,
    Report,
    Search,
    SearchIndex,
    Selection,
    /// Runs the whole relay through failures, and fails if it loses events or grows
    Soak,
    Sustained,
    TailLatency,
    Verify,
    /// Runs all others except soak for a moment, to show that they work
    Quick,
}

impl Scenario {
    /// Whether it can measure another build.
    fn takes_builds(self) -> bool {
        !matches!(
            self,
            Self::Forward
                | Self::PushFilter
                | Self::Report
                | Self::Search
                | Self::SearchIndex
                | Self::Soak
                | Self::Verify
                | Self::Quick
        )
    }

    /// Whether it can print the statements of its measurements.
    fn takes_statements(self) -> bool {
        matches!(
            self,
            Self::Backlog | Self::Defaults | Self::Idle | Self::Push | Self::Sustained
        )
    }

    /// Whether it can keep a console open.
    fn takes_console(self) -> bool {
        matches!(self, Self::Backlog | Self::Ingest | Self::Sustained)
    }

    /// Whether it can begin with events of earlier days.
    fn takes_past_days(self) -> bool {
        matches!(self, Self::Ingest | Self::Sustained)
    }

    /// Whether a first round warms anything up. It does not if each has new services and a new
    /// database.
    pub fn needs_warm_up_round(self) -> bool {
        !matches!(
            self,
            Self::Backlog | Self::Defaults | Self::Ordering | Self::Sustained
        )
    }

    /// Whether it can measure another server.
    fn takes_servers(self) -> bool {
        matches!(self, Self::Fanout | Self::Ingest | Self::TailLatency)
    }
}

/// Measures the relay. README.md describes the scenarios.
#[derive(Debug, Clone, Parser)]
#[command(name = "bench")]
pub struct Options {
    #[arg(value_enum)]
    pub scenario: Scenario,
    /// Rounds, not counting one that only warms up; by default 1 in sustained
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = at_least_one)]
    #[arg(default_value_if("scenario", "sustained", "1"))]
    pub rounds: usize,
    /// Duration of each measurement that does not end by itself; by default 180 in sustained
    #[arg(long, default_value = "4", value_name = "N", value_parser = seconds)]
    #[arg(default_value_if("scenario", "sustained", "180"))]
    pub seconds: Duration,
    /// Duration of soak, by default 30 with --database-outage; below 20, it does not judge growth
    #[arg(long, default_value_t = 20, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1440))]
    // The outage changes the size of tables until its events expire, which must be before the
    // second half.
    #[arg(default_value_if("database_outage", "true", "30"))]
    pub minutes: u32,
    /// In soak, also stop the database for two minutes, while one provider does not retry
    #[arg(long)]
    pub database_outage: bool,
    /// Number of events, deliveries or messages
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub events: Option<usize>,
    /// In sustained, how many subscriptions get every event
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = at_least_one)]
    pub subscriptions: usize,
    /// In ingest and sustained, first store this many events for each of the last three days
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub events_per_day: Option<usize>,
    /// Measure only the cases whose name ends with this text; can be repeated
    #[arg(long, value_name = "TEXT")]
    pub only: Vec<String>,
    /// Print the SQL statements that took the most time, after each round that measures CPU time
    #[arg(long)]
    pub statements: bool,
    /// Keep this build's console open on the live list of events
    #[arg(long)]
    pub console: bool,
    /// Send these bodies, one per line, instead of generated ones
    #[arg(long, value_name = "FILE", value_parser = bodies)]
    pub bodies: Option<Arc<str>>,
    /// Also measure another build: the directory with its programs
    #[arg(long, value_name = "DIR", value_parser = directory)]
    pub against: Option<String>,
    /// Also measure another server (compare/README.md)
    #[arg(long, value_name = "NAME=ADDRESS", value_parser = peer)]
    pub beside: Option<(String, SocketAddr)>,
    /// Process of the other server, to measure its CPU time; can be repeated
    #[arg(long, value_name = "PID", requires = "beside")]
    pub beside_pid: Vec<u32>,
    /// File with the request that the other server accepts
    #[arg(long, value_name = "FILE", requires = "beside", value_parser = template)]
    pub beside_request: Option<Arc<str>>,
    /// Directory for the results
    #[arg(long, default_value = "target/bench", value_name = "DIR")]
    pub out: PathBuf,
}

/// What a scenario measures in turn.
#[derive(Debug, Clone)]
pub enum Side {
    /// A build of the service.
    Build(String),
    /// Another server.
    Peer(SocketAddr),
}

impl Options {
    /// Reads the command line. Ends the process if it is invalid.
    pub fn read() -> Self {
        let options = Self::parse();
        let unsupported = match options.scenario {
            scenario if options.beside.is_some() && !scenario.takes_servers() => "--beside",
            scenario if options.statements && !scenario.takes_statements() => "--statements",
            scenario if options.console && !scenario.takes_console() => "--console",
            scenario if options.events_per_day.is_some() && !scenario.takes_past_days() => {
                "--events-per-day"
            }
            Scenario::Backlog
            | Scenario::Ordering
            | Scenario::PushFilter
            | Scenario::Search
            | Scenario::Soak
            | Scenario::Quick
                if options.bodies.is_some() =>
            {
                "--bodies"
            }
            scenario if options.against.is_some() && !scenario.takes_builds() => "--against",
            scenario if options.database_outage && scenario != Scenario::Soak => {
                "--database-outage"
            }
            _ => return options,
        };

        let text = format!("this scenario does not support {unsupported}\n");
        clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, text).exit()
    }

    /// The same options for a moment's run of another scenario.
    pub fn quick(&self, scenario: Scenario) -> Self {
        Self {
            scenario,
            rounds: 0,
            console: scenario == Scenario::Sustained,
            seconds: Duration::from_millis(200),
            events: Some(self.events.unwrap_or(1_000)),
            ..self.clone()
        }
    }

    /// The builds to measure, each as its name in the results and the prefix of its programs.
    pub fn builds(&self) -> Vec<(String, String)> {
        let mut builds = vec![("this build".to_owned(), String::new())];
        if let Some(path) = &self.against {
            builds.push(("other build".to_owned(), format!("{path}/")));
        }
        builds
    }

    /// Measures the other server.
    pub async fn peer_meter(&self) -> Meter<'static> {
        let mut programs = Vec::new();
        if !self.beside_pid.is_empty() {
            programs.push(("server", self.beside_pid.clone()));
        }
        Meter::start(programs, None).await
    }

    /// The builds, and the other server.
    pub fn sides(&self) -> Vec<(String, Side)> {
        let mut sides = Vec::new();
        for (name, build) in self.builds() {
            sides.push((name, Side::Build(build)));
        }
        if let Some((name, address)) = &self.beside {
            sides.push((name.clone(), Side::Peer(*address)));
        }
        sides
    }
}

fn at_least_one(text: &str) -> Result<usize, &'static str> {
    text.parse()
        .ok()
        .filter(|number| *number > 0)
        .ok_or("expected a whole number above 0")
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let seconds = text
        .parse()
        .ok()
        .filter(|seconds| (0.1..=86_400.0).contains(seconds));
    seconds
        .map(Duration::from_secs_f64)
        .ok_or("expected a number of seconds from 0.1 to 86400")
}

fn directory(text: &str) -> Result<String, &'static str> {
    const PROGRAMS: [&str; 5] = [
        "hooksctl",
        "hooks-ingest",
        "hooks-subscribe",
        "hooks-push-worker",
        "hooks-inspector",
    ];

    let path = std::fs::canonicalize(text)
        .ok()
        .filter(|path| PROGRAMS.iter().all(|program| path.join(program).is_file()));
    path.map(|path| path.display().to_string())
        .ok_or("expected a directory with hooksctl and the four services")
}

fn peer(text: &str) -> Result<(String, SocketAddr), &'static str> {
    let parts = text
        .split_once('=')
        .and_then(|(name, address)| Some((name.to_owned(), address.parse().ok()?)));
    parts.ok_or("expected a name and an IP address with a port, such as nchan=127.0.0.1:8090")
}

fn bodies(path: &str) -> Result<Arc<str>, std::io::Error> {
    let text = std::fs::read_to_string(path)?;
    if text.trim().is_empty() {
        Err(std::io::Error::other("expected one body per line"))
    } else {
        Ok(text.into())
    }
}

fn template(path: &str) -> Result<Arc<str>, std::io::Error> {
    let text = std::fs::read_to_string(path)?;
    let complete = text
        .split_once("\n\n")
        .is_some_and(|(_, body)| body.contains("{body}"));
    let what = "expected the head of a request, an empty line, and a body with {body}";
    if complete {
        Ok(text.into())
    } else {
        Err(std::io::Error::new(std::io::ErrorKind::InvalidData, what))
    }
}
