//! Prints addresses and first steps once everything runs.

use super::config::ConfigFile;
use super::console::Console;
use super::services::Services;
use crate::output::{Colour, Hint, Mark, hooksctl, is_unicode, launcher_command, stdout_width};
use console::measure_text_width;
use hooks_core::ExposeSecret as _;
use std::time::Duration;

/// The width of the welcome message in a wide terminal or a file.
const MAX_WIDTH: usize = 100;
/// The column in which the values of the rows begin.
const VALUE_COLUMN: usize = 13;

/// The addresses of everything that runs.
#[derive(Debug)]
pub struct Urls {
    pub ingest: String,
    subscribe: String,
    pub inspector: String,
    /// The port of the database, if `dev` runs it itself.
    database: Option<u16>,
}

impl Urls {
    pub fn new(services: &Services, database: Option<u16>) -> Self {
        Self {
            ingest: service_url(services, "ingest"),
            subscribe: service_url(services, "subscribe"),
            inspector: service_url(services, "inspector"),
            database,
        }
    }

    /// The contents of `.hooks/urls`, for the other commands in this folder. The file is as secret
    /// as `.hooks/passwords`, because the database URL contains a password.
    pub fn to_file(&self, database_url: &hooks_core::Secret) -> String {
        let lines = [
            ("ingest", &self.ingest),
            ("subscribe", &self.subscribe),
            ("inspector", &self.inspector),
        ];
        let listening = lines.iter().filter(|(_, url)| url.starts_with("http"));
        let services: String = listening
            .map(|(name, url)| format!("{name} {url}\n"))
            .collect();
        format!("{services}database {}\n", database_url.expose_secret())
    }
}

fn service_url(services: &Services, name: &str) -> String {
    match services.addresses_of(name) {
        Some(addresses) => format!("http://localhost:{}", addresses.address.port()),
        None => "(not listening yet)".to_owned(),
    }
}

/// What [`show`] prints.
#[derive(Debug)]
pub struct Welcome<'a> {
    pub urls: &'a Urls,
    pub file: &'a ConfigFile,
    /// How long the start took.
    pub took: Duration,
    /// The services that are not ready, each with its reason.
    pub late_services: &'a [String],
    /// The major version of PostgreSQL.
    pub postgresql: u32,
    /// The inspector's address, if possible as a single-use sign-in link.
    pub browser_url: &'a str,
}

/// Prints the address to open, and commands to try.
pub fn show(console: Console, welcome: &Welcome<'_>) {
    show_readiness(console, welcome);
    console.line("");

    show_addresses(console, welcome);
    console.line("");

    show_first_commands(console, welcome.file.example_source());
    console.line("");

    console.line("Ctrl-C stops everything. Your data stays in .hooks/.");
    console.line("");
}

fn show_readiness(console: Console, welcome: &Welcome<'_>) {
    let status = if welcome.late_services.is_empty() {
        Mark::Good.painted(console.paint, is_unicode()) + " Ready in"
    } else {
        console.paint(Colour::Warning, "!") + " Started, but not everything is ready after"
    };
    let versions = format!(
        "hooks {}, PostgreSQL {}",
        env!("CARGO_PKG_VERSION"),
        welcome.postgresql
    );
    console.line(&with_remark(
        &format!("{status} {:.1} s", welcome.took.as_secs_f64()),
        &console.paint(Colour::Faint, &versions),
    ));

    for line in welcome.late_services {
        console.line(&format!("  {line}"));
    }
}

fn show_addresses(console: Console, welcome: &Welcome<'_>) {
    let remark = if welcome.browser_url.contains("code=") {
        "signs you in (works once)"
    } else {
        ""
    };
    let browser_url = console.paint(Colour::Strong, welcome.browser_url);
    show_row(console, "Open", &browser_url, remark);

    if console.is_verbose() {
        show_row(console, "Ingest", &welcome.urls.ingest, "");
        show_row(console, "Subscribe", &welcome.urls.subscribe, "");
        if let Some(port) = welcome.urls.database {
            let url = format!("postgres://postgres@127.0.0.1:{port}/hooks");
            show_row(console, "Database", &url, "password in .hooks/passwords");
        }
    }

    let file_name = welcome.file.path().file_name().unwrap_or_default();
    let mut config = file_name.to_string_lossy().into_owned();
    if welcome.file.is_new {
        config += " (created)";
    }
    show_row(console, "Config", &config, "changes apply at once");

    // The services' warnings and the console always say `hooksctl`, so tell the user what to type
    // instead.
    if let Some(command) = launcher_command()
        && command != "hooksctl"
    {
        show_row(
            console,
            "Command",
            &command,
            "wherever a page says hooksctl",
        );
    }
}

fn show_row(console: Console, label: &str, value: &str, remark: &str) {
    let label = console.paint(Colour::Faint, &format!("{label:<9}"));
    let remark = console.paint(Colour::Faint, remark);
    console.line(&with_remark(&format!("  {label}  {value}"), &remark));
}

/// Prints commands to try. `forward` comes before `send`, because it forwards only new events.
fn show_first_commands(console: Console, source: &str) {
    let show = |command: Hint| {
        console.line(&console.paint(Colour::Strong, &format!("  {command}")));
    };

    if let Some(command) = Hint::extend_path() {
        console.line("In each new terminal, first run:");
        show(command);
        console.line("");
    }

    console.line("Try it, with a terminal for each command. Your app can replace the first:");
    show(hooksctl!("receive 3000"));
    show(hooksctl!("forward {source} --to localhost:3000/webhooks"));
    show(hooksctl!("send {source}"));
}

/// Puts a remark at the right edge of the terminal, or below the text if it does not fit.
fn with_remark(text: &str, remark: &str) -> String {
    let remark_width = measure_text_width(remark);
    if remark_width == 0 {
        return text.to_owned();
    }

    let width = stdout_width().min(MAX_WIDTH);
    let gap = width.saturating_sub(measure_text_width(text) + remark_width);
    if gap < 2 {
        format!("{text}\n{:VALUE_COLUMN$}{remark}", "")
    } else {
        format!("{text}{:gap$}{remark}", "")
    }
}
