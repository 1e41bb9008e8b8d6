//! Prints addresses and first steps once everything runs.

use super::config::ConfigFile;
use super::console::{Console, own_name};
use super::secrets::{Tokens, hint};
use super::services::Services;
use crate::output::{Colour, is_unicode, stdout_is_terminal};
use console::{Term, measure_text_width};
use hooks_core::ExposeSecret as _;
use std::path::Path;
use std::time::Duration;

/// The addresses of everything that runs.
#[derive(Debug)]
pub struct Urls {
    pub ingest: String,
    subscribe: String,
    pub inspector: String,
    push_worker: String,
    /// The port of the database, if `dev` runs it itself.
    database: Option<u16>,
}

impl Urls {
    pub fn new(services: &Services, database: Option<u16>) -> Self {
        let url = |name: &str| match services.announced(name) {
            Some(announced) => format!("http://localhost:{}", announced.address.port()),
            None => "(not listening yet)".to_owned(),
        };
        Self {
            ingest: url("ingest"),
            subscribe: url("subscribe"),
            inspector: url("inspector"),
            push_worker: url("push-worker"),
            database,
        }
    }

    /// The contents of `.hooks/urls`, for the other commands in this folder. The database URL contains a password, as
    /// the file `passwords` does.
    pub fn to_file(&self, database_url: &hooks_core::Secret) -> String {
        let lines = [
            ("ingest", &self.ingest),
            ("subscribe", &self.subscribe),
            ("inspector", &self.inspector),
        ];
        let known = lines.iter().filter(|(_, url)| url.starts_with("http"));
        let services: String = known.map(|(name, url)| format!("{name} {url}\n")).collect();
        format!("{services}database {}\n", database_url.expose_secret())
    }
}

/// What [`show`] prints.
#[derive(Debug)]
pub struct Welcome<'a> {
    pub urls: &'a Urls,
    pub file: &'a ConfigFile,
    /// How long the start took, and the services that are not ready.
    pub took: Duration,
    pub late: &'a [String],
    /// The major version of PostgreSQL.
    pub postgresql: u32,
    /// The inspector's address, with a code that signs in if possible.
    pub open: &'a str,
}

/// Prints the addresses to open and to send to, and commands to try.
pub fn show(console: Console, welcome: &Welcome<'_>) {
    let Welcome {
        urls,
        file,
        took,
        late,
        postgresql,
        open,
    } = welcome;
    let unicode = is_unicode();
    let ready = match late.is_empty() {
        true => console.paint(Colour::Good, if unicode { "✓" } else { "ok" }) + " Ready in",
        false => {
            console.paint(Colour::Warning, "!") + " Started, but not everything is ready after"
        }
    };
    let versions = format!(
        "hooks {}, PostgreSQL {postgresql}",
        env!("CARGO_PKG_VERSION")
    );
    console.bare(&with_remark(
        &format!("{ready} {:.1} s", took.as_secs_f64()),
        &console.paint(Colour::Faint, &versions),
    ));
    for line in *late {
        console.bare(&format!("  {line}"));
    }
    console.bare("");
    let row = |label: &str, value: &str, hint: &str| {
        let label = console.paint(Colour::Faint, &format!("{label:<9}"));
        console.bare(&with_remark(
            &format!("  {label}  {value}"),
            &console.paint(Colour::Faint, hint),
        ));
    };
    let (source, address) = file.source_to_try(&urls.ingest);
    row(
        "Open",
        &console.paint(Colour::Strong, open),
        if open.contains("code=") {
            "signs you in (works once)"
        } else {
            ""
        },
    );
    row(
        "Send to",
        &console.paint(Colour::Strong, address.expose_secret()),
        "",
    );
    let name = file
        .path()
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();
    let created = if file.is_new { " (created)" } else { "" };
    row(
        "Config",
        &format!("{name}{created}"),
        "changes apply at once",
    );
    console.bare("");
    console.bare("Try it in another terminal:");
    let own = own_name();
    let send = match address.expose_secret().contains('?') {
        true => format!(
            "curl -i '{}' -d '{{\"test\":true}}'",
            address.expose_secret()
        ),
        false => format!("{own} send {source}"),
    };
    for command in [send, format!("{own} forward {source} --to 3000")] {
        console.bare(&console.paint(Colour::Strong, &format!("  {command}")));
    }
    console.bare("");
    console.bare("Ctrl-C stops everything. Your data stays in .hooks/.");
    console.bare("");
}

/// Puts a remark at the right edge of the terminal, or below the text if it does not fit.
fn with_remark(text: &str, remark: &str) -> String {
    let width = if stdout_is_terminal() {
        usize::from(Term::stdout().size().1).min(100)
    } else {
        100
    };
    let used = measure_text_width(text) + measure_text_width(remark);
    match measure_text_width(remark) {
        0 => text.to_owned(),
        _ if used + 2 > width => format!("{text}\n{:13}{remark}", ""),
        _ => format!("{text}{:1$}{remark}", "", width - used),
    }
}

/// Prints all addresses and tokens, for `--verbose`.
pub fn show_all(console: Console, folder: &Path, welcome: &Welcome<'_>, tokens: &Tokens) {
    let urls = welcome.urls;
    let (source, address) = welcome.file.source_to_try(&urls.ingest);
    let label = |text: &str| console.paint(Colour::Faint, &format!("  {text:<12}"));
    for line in welcome.late {
        console.warn(&format!("not ready yet: {line}"));
    }
    console.bare("");
    console.bare(&console.paint(
        Colour::Good,
        "The relay is running. Ctrl-C stops it; the data stays.",
    ));
    console.bare("");
    console.bare(&format!("{}{}", label("ingest"), address.expose_secret()));
    console.bare(&format!(
        "{}{}/subscribe/{source}",
        label("subscribe"),
        urls.subscribe
    ));
    console.bare(&format!("{}{}", label("inspector"), welcome.open));
    console.bare(&format!("{}{}", label("push-worker"), urls.push_worker));
    if let Some(port) = urls.database {
        let text =
            format!("postgres://postgres@127.0.0.1:{port}/hooks (password in .hooks/passwords)");
        console.bare(&format!("{}{text}", label("database")));
    }
    console.bare(&format!(
        "{}listener {}, admin {} in {}; hooksctl uses them in this folder",
        label("tokens"),
        hint(&tokens.listener),
        hint(&tokens.admin),
        folder.join(crate::discovery::TOKENS).display()
    ));
    console.bare("");
}
