//! `hooksctl subscriptions list` and `hooksctl subscriptions show`.

use crate::args::Global;
use crate::client::Inspector;
use crate::output::delivery::{backlog_count, describe_blocked_key, filter_text};
use crate::output::fields::{List, facts, json_line, time};
use crate::output::problems::{self, Adviser, ProblemsBySubject, WithProblems};
use crate::output::{
    Colour, Column, Mark, Paint, counted, duration, hooksctl, is_unicode, labelled_command, line,
    note, printable, prose, quoted, with_commands,
};
use anyhow::Result;
use console::{Alignment, measure_text_width, pad_str};
use hooks_http1::certificate_expiry;
use hooks_inspector_api::Role;
use hooks_inspector_api::audit::by;
use hooks_inspector_api::problems::{Problem, ProblemKind, ProblemQuery};
use hooks_inspector_api::push::{
    Finding, StateWord, Subscription, SubscriptionStatus, capped_count, window,
};
use hooks_push_api::SubscriptionState;
use hooks_push_api::encrypted::{EncryptedSetting, MASK, Tls};
use hooks_push_api::settings::SubscriptionSettings;
use serde::Serialize;

/// `subscriptions show` leaves out "Longest wait" below this value, because short waits are normal.
const MIN_NOTABLE_WAIT_SECONDS: f64 = 60.0;

/// How many blocked ordering keys `subscriptions show` lists. More would bury the errors.
const MAX_BLOCKED_KEYS: usize = 5;

/// The positions of the two columns that are left out if no subscription has a value for them.
const FILTER_COLUMN: usize = 2;
const OPTIONS_COLUMN: usize = 7;
const COLUMNS: [Column; 8] = [
    Column::left("Name").never_cut_below(14),
    Column::left("Source"),
    Column::left("Filter"),
    Column::left("Status").never_cut_below(16),
    Column::right(StateWord::Backlog.label()),
    Column::right(StateWord::GivenUp.label()),
    Column::urls("URL"),
    Column::left("Options"),
];

/// List subscriptions
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Only subscriptions to this source
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
}

/// Show the status and the settings of a subscription
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    /// Name or id
    subscription: String,
}

pub(crate) async fn list(global: &Global, args: ListArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let subscriptions = inspector.subscriptions(args.source.as_deref()).await?;
    if subscriptions.is_empty() && !global.json {
        let hint = "No subscriptions. Send every event of a source to a URL, with retries:";
        note(&with_commands(
            hint,
            &[(
                "",
                &hooksctl!("subscriptions add SOURCE URL").needs(Role::Admin),
            )],
        ));
    }

    let query = ProblemQuery {
        source: args.source,
        subscription: None,
    };
    let health = ProblemsBySubject::group_and_warn(inspector.problems(&query).await);
    let rows: Vec<_> = subscriptions
        .iter()
        .map(|subscription| health.of_subscription(subscription))
        .collect();

    // In ASCII, the marks are words of different lengths.
    let mark_width = rows
        .iter()
        .map(|row| measure_text_width(&status(row).0))
        .max()
        .unwrap_or_default();

    let optional_columns = OptionalColumns::needed_by(&subscriptions);
    let columns = optional_columns.select(COLUMNS.to_vec());
    List::new(global.json, &columns)
        .print(&rows, |row| optional_columns.select(cells(row, mark_width)))
}

/// Which of the optional columns the list has.
struct OptionalColumns {
    filter: bool,
    options: bool,
}

impl OptionalColumns {
    fn needed_by(subscriptions: &[Subscription]) -> Self {
        Self {
            filter: subscriptions
                .iter()
                .any(|subscription| filter_text(&subscription.settings).is_some()),
            options: subscriptions
                .iter()
                .any(|subscription| !options(subscription).is_empty()),
        }
    }

    /// Takes a full row, and removes the cells of the optional columns that are not shown.
    fn select<T>(&self, mut cells: Vec<T>) -> Vec<T> {
        if !self.options {
            cells.remove(OPTIONS_COLUMN);
        }
        if !self.filter {
            cells.remove(FILTER_COLUMN);
        }
        cells
    }
}

fn cells(row: &WithProblems<'_, Subscription>, mark_width: usize) -> Vec<String> {
    let subscription = row.subject;
    let settings = &subscription.settings;
    // Hide the path of a chat's webhook URL, because the path is its credential.
    let url = if settings.may_be_chat(&subscription.source) {
        printable(&super::masks::hidden_url(&settings.url))
    } else {
        printable(&settings.url)
    };
    let (mark, label) = status(row);
    let mark = pad_str(&mark, mark_width, Alignment::Left, None);

    vec![
        Paint::stdout().paint(Colour::Strong, &printable(&settings.name)),
        printable(&subscription.source),
        printable(filter_text(settings).as_deref().unwrap_or("all events")),
        format!("{mark} {label}"),
        backlog_count(&subscription.lag),
        capped_count(subscription.failed),
        url,
        options(subscription),
    ]
}

/// Lists the names of the settings that change how the receiver is reached.
fn options(subscription: &Subscription) -> String {
    let mut names: Vec<String> = subscription
        .encrypted_names
        .iter()
        .map(ToString::to_string)
        .collect();
    if subscription.settings.preserve_path {
        names.push("preserve_path".to_owned());
    }
    names.join(",")
}

/// Describes an encrypted setting without its secrets. Empty if it is not set.
fn describe_encrypted(subscription: &Subscription, setting: EncryptedSetting) -> String {
    if !subscription.encrypted_names.contains(&setting) {
        return String::new();
    }

    let SubscriptionSettings {
        headers,
        basic_auth,
        oauth2,
        tls,
        transform,
        ..
    } = &subscription.settings;
    let details = match setting {
        EncryptedSetting::Headers => headers.as_ref().map(|headers| {
            headers
                .keys()
                .map(|name| format!("{name}: {MASK}"))
                .collect::<Vec<_>>()
                .join(", ")
        }),
        EncryptedSetting::BasicAuth => basic_auth
            .as_ref()
            .map(|auth| format!("{}:{MASK}", auth.username)),
        EncryptedSetting::OAuth2 => oauth2
            .as_ref()
            .map(|client| format!("{} at {}", client.client_id, client.token_url)),
        EncryptedSetting::Tls => tls.as_ref().map(describe_certificates),
        EncryptedSetting::Transform => transform.as_ref().map(|script| {
            format!(
                "JavaScript, {}",
                counted(script.lines().count() as i64, "line")
            )
        }),
    };

    // Only administrators get the details.
    printable(details.as_deref().unwrap_or("set"))
}

fn describe_certificates(tls: &Tls) -> String {
    let certificates = [
        ("CA certificate", &tls.ca),
        ("client certificate", &tls.cert),
    ];

    let mut descriptions = Vec::new();
    for (name, pem) in certificates {
        let Some(pem) = pem else {
            continue;
        };
        descriptions.push(match certificate_expiry(pem) {
            Some(end) => format!("{name} (valid until {})", end.date()),
            None => name.to_owned(),
        });
    }
    descriptions.join(", ")
}

/// Returns the painted mark and the label of a subscription's status.
fn status(row: &WithProblems<'_, Subscription>) -> (String, String) {
    if let Some(problem) = row.most_urgent() {
        return (problems::mark(problem), printable(&problem.label));
    }

    let (mark, label) = match row.subject.state {
        SubscriptionState::Active if row.problems.is_none() => {
            return ("?".to_owned(), "Active".to_owned());
        }
        SubscriptionState::Active if row.subject.lag.events > 0 => {
            (Mark::Good, StateWord::Sending.label())
        }
        SubscriptionState::Active => (Mark::Good, "Up to date"),
        SubscriptionState::Paused => (Mark::Neutral, "Paused"),
        SubscriptionState::Disabled => (Mark::Bad, "Disabled"),
        SubscriptionState::Deleted => (Mark::Neutral, "Deleted"),
    };
    let mark = mark.painted(Paint::stdout(), is_unicode());
    (mark, label.to_owned())
}

pub(crate) async fn show(global: &Global, args: ShowArgs) -> Result<()> {
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    let subscription = inspector.subscription(&id).await?;

    let findings = inspector.findings(&id).await;
    print_with(global, &inspector, &subscription, &findings).await
}

/// What `subscriptions show --json` prints.
#[derive(Serialize)]
struct SubscriptionJson<'a> {
    #[serde(flatten)]
    subscription: &'a WithProblems<'a, Subscription>,
    #[serde(skip_serializing_if = "<[Finding]>::is_empty")]
    findings: &'a [Finding],
}

/// Prints one subscription, as text or JSON.
pub(crate) async fn print(
    global: &Global,
    inspector: &Inspector,
    subscription: &Subscription,
) -> Result<()> {
    print_with(global, inspector, subscription, &[]).await
}

async fn print_with(
    global: &Global,
    inspector: &Inspector,
    subscription: &Subscription,
    findings: &[Finding],
) -> Result<()> {
    let query = ProblemQuery {
        source: None,
        subscription: Some(subscription.id.clone()),
    };
    let health = ProblemsBySubject::group_and_warn(inspector.problems(&query).await);
    let checked = health.of_subscription(subscription);
    if global.json {
        return json_line(&SubscriptionJson {
            subscription: &checked,
            findings,
        });
    }

    let current = inspector.subscription_status(&subscription.id).await?;
    let name = Paint::stdout().paint(Colour::Strong, &printable(&subscription.settings.name));
    let (mark, label) = status(&checked);
    line(&format!("{name}    {mark} {label}"))?;

    let mut adviser = Adviser::default();
    let listed = checked.problems.unwrap_or_default();
    print_status(&mut adviser, subscription, &current, listed)?;
    for finding in findings {
        print_finding(subscription, finding)?;
    }
    line("")?;

    let mut rows = vec![("Source", printable(&subscription.source))];
    rows.extend(setting_rows(subscription));
    rows.extend(activity_rows(subscription, &current));
    facts(&rows)?;

    for text in &subscription.notes {
        let text = adviser.without_repeats(text);
        if !text.is_empty() {
            prose(&format!("\n{}", printable(&text)))?;
        }
    }
    Ok(())
}

/// Prints what the subscription is doing, its problems, and the commands that help.
fn print_status(
    adviser: &mut Adviser,
    subscription: &Subscription,
    current: &SubscriptionStatus,
    listed: &[Problem],
) -> Result<()> {
    if listed.is_empty() {
        prose(&printable(&current.status_message))?;
    }

    // The problem `Failing` can still be listed while the subscription is paused or has no backlog,
    // but a retry would then send nothing.
    let can_send = subscription.state == SubscriptionState::Active && subscription.open > 0;
    for problem in listed {
        adviser.explain(problem, Some(subscription))?;
        if problem.kind == ProblemKind::Failing && can_send {
            let name = quoted(&printable(&subscription.settings.name));
            let retry = hooksctl!("deliveries retry --subscription {name}").needs(Role::Operator);
            adviser.suggest("Retry the backlog now", &retry)?;
        }
    }

    let keys = &current.blocked_keys;
    for key in keys.iter().take(MAX_BLOCKED_KEYS) {
        prose(&format!("{}.", describe_blocked_key(subscription, key)))?;
    }
    if keys.len() > MAX_BLOCKED_KEYS {
        prose("The subscription's page in the console lists more keys.")?;
    }
    if let Some(delivery) = &current.blocked_by {
        let show = hooksctl!("deliveries show {}", printable(delivery.as_str()));
        adviser.suggest("See what blocks it", &show)?;
    }
    Ok(())
}

fn print_finding(subscription: &Subscription, finding: &Finding) -> Result<()> {
    let text = format!("{} {}", finding.message, finding.comparison);
    line("")?;
    prose(&printable(&text.replace('`', "")))?;

    let Some(newest) = finding.sequences.last() else {
        return Ok(());
    };
    let show = hooksctl!("events show {}/{newest}", printable(&subscription.source));
    line(&labelled_command("See one of them", &show))
}

/// Returns the labelled rows about the subscription's progress and history.
fn activity_rows(
    subscription: &Subscription,
    current: &SubscriptionStatus,
) -> Vec<(&'static str, String)> {
    let last_event = format!(
        "{}/{}",
        printable(&subscription.source),
        subscription.cursor
    );
    let deliveries = format!(
        "{}, {} given up",
        StateWord::Backlog.with_count(&subscription.lag),
        capped_count(subscription.failed)
    );
    let wait = current
        .lag_seconds
        .filter(|seconds| *seconds >= MIN_NOTABLE_WAIT_SECONDS);
    let successes = format!("{} of the last {}", current.delivered, current.tried);
    let failing_since = subscription.failing_since.map(time);
    let creation = format!(
        "{} {}",
        time(subscription.created_at),
        by(&printable(&subscription.created_by))
    );

    vec![
        ("Last event", last_event),
        ("Deliveries", deliveries),
        ("Longest wait", wait.map(duration).unwrap_or_default()),
        ("Delivered", text_if(current.tried > 0, &successes)),
        ("Failing since", failing_since.unwrap_or_default()),
        ("Created", creation),
        ("Id", printable(subscription.id.as_str())),
    ]
}

/// Returns `text` if the condition holds. Otherwise returns an empty string, which hides the row.
fn text_if(condition: bool, text: &str) -> String {
    if condition {
        text.to_owned()
    } else {
        String::new()
    }
}

/// Returns the settings as labelled rows. A row with an empty text is not printed.
fn setting_rows(subscription: &Subscription) -> Vec<(&'static str, String)> {
    // There is no `..`, so that the compiler asks for a row for every new setting.
    let SubscriptionSettings {
        url,
        signing,
        renew_signatures,
        max_in_flight,
        rate,
        timeout,
        ordered,
        ordering_key,
        debounce,
        on_failure,
        preserve_method,
        forward_credentials,
        keep_proxy_headers,
        recorded_response_bytes,
        success_statuses,
        retry,
        preserve_path,
        // Shown in the heading.
        name: _,
        // Shown by `filter_text` and `describe_encrypted`.
        r#where: _,
        headers: _,
        basic_auth: _,
        oauth2: _,
        tls: _,
        transform: _,
        // Shown by `alert_format`, which resolves `auto`.
        format: _,
    } = &subscription.settings;

    let filter = filter_text(&subscription.settings).unwrap_or_default();
    let method = text_if(*preserve_method, "uses the event's method");
    let path = text_if(*preserve_path, "appends the event's path and query");
    let credentials = text_if(*forward_credentials, "sends the provider's credentials");
    let proxy_headers = text_if(*keep_proxy_headers, "sends the headers of your proxies");
    let format = subscription.alert_format().map(|format| format.title());
    let renewal = text_if(!renew_signatures, "does not renew the provider's signature");
    let describe = |setting| describe_encrypted(subscription, setting);

    let has_one_key = debounce.is_some() && ordering_key.is_none();
    let concurrency = if *ordered {
        format!("one at a time, in order (on failure: {on_failure})")
    } else if has_one_key {
        format!("one at a time (on failure: {on_failure})")
    } else {
        format!("up to {}", counted(*max_in_flight, "concurrent request"))
    };
    let rate = rate
        .map(|rate| format!(", {rate} per second"))
        .unwrap_or_default();
    let window = window::describe(subscription.window.into(), subscription.window_reason);
    let ordering = ordering_key
        .as_ref()
        .map(|key| printable(&format!("{key} (on failure: {on_failure})")));
    let waiting = debounce.map(|period| period.describe(ordering_key.is_some()));

    let statuses: Vec<String> = success_statuses.iter().map(u16::to_string).collect();

    let success = format!("2xx, {}", statuses.join(", "));
    let responses = format!("stores the first {recorded_response_bytes} bytes");

    vec![
        ("URL", printable(url)),
        ("Filter", printable(&filter)),
        ("Method", method),
        ("Path", path),
        ("Credentials", credentials),
        ("Proxy headers", proxy_headers),
        ("Format", format.unwrap_or_default().to_owned()),
        ("Script", describe(EncryptedSetting::Transform)),
        ("Headers", describe(EncryptedSetting::Headers)),
        ("Basic auth", describe(EncryptedSetting::BasicAuth)),
        ("OAuth2", describe(EncryptedSetting::OAuth2)),
        ("TLS", describe(EncryptedSetting::Tls)),
        ("Signing", printable(signing.as_str())),
        ("Renewal", renewal),
        ("Limits", format!("{concurrency}{rate}")),
        ("Timeout", timeout.map(String::from).unwrap_or_default()),
        ("Ordering key", ordering.unwrap_or_default()),
        ("Debounce", waiting.unwrap_or_default()),
        ("Currently", text_if(!ordered && !has_one_key, &window)),
        ("Success", text_if(!statuses.is_empty(), &success)),
        ("Retries", retry.as_ref().map(waits).unwrap_or_default()),
        (
            "Responses",
            text_if(*recorded_response_bytes > 0, &responses),
        ),
    ]
}

/// Writes a retry schedule as `--retry` takes it.
fn waits(retry: &serde_json::Value) -> String {
    let waits: Vec<_> = retry["schedule"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|wait| wait.as_str())
        .collect();

    if waits.is_empty() {
        "none".to_owned()
    } else {
        printable(&waits.join(","))
    }
}
