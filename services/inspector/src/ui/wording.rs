//! How pages write times, sizes and states.

use super::icons::styled_icon;
use hooks_core::Timestamp;
pub use hooks_inspector_api::quantity::{size, took};
pub use hooks_inspector_domain::wording::*;
use maud::{Html, ToHtml, html};
use serde_json::Value;
use time::macros::format_description;
use time::{OffsetDateTime, UtcOffset};

/// How many subjects a problem or an alert names. If more incidents of one kind change in the same
/// way, that is a *flood*, and they share one alert.
pub const MAX_NAMED: usize = 10;

/// Joins the first names, and counts the others.
pub fn join_names(names: impl ExactSizeIterator<Item = String>) -> String {
    let others = names.len().saturating_sub(MAX_NAMED);
    let named = Vec::from_iter(names.take(MAX_NAMED)).join(", ");
    if others == 0 {
        return named;
    }
    format!("{named} and {others} more")
}

/// A JSON value as text. A string has no quotes.
pub fn json_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Formats a time in UTC, to the second.
pub fn to_the_second(at: impl Into<OffsetDateTime>) -> String {
    let at = at.into();
    let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");
    at.to_offset(UtcOffset::UTC)
        .format(format)
        .unwrap_or_default()
}

/// A time that is less than this far away is "just now", as in `times.js`.
const JUST_NOW_SECONDS: i64 = 3;

/// A time relative to `now`, such as `10 min ago` or `in 90 s`. The page's JavaScript updates it in
/// the same words.
pub fn age_text(at: OffsetDateTime, now: OffsetDateTime) -> String {
    let seconds = (now - at).whole_seconds();
    if seconds.abs() < JUST_NOW_SECONDS {
        return "just now".to_owned();
    }

    if seconds > 0 {
        format!("{} ago", duration(seconds as f64))
    } else {
        format!("in {}", time_left(-seconds as f64))
    }
}

/// Renders a time such as `10 min ago` or `in 90 s`, with the exact time as its tooltip.
pub fn time_ago(at: impl Into<OffsetDateTime>) -> Html {
    let at = at.into();
    let exact = format!("{} UTC", to_the_second(at));
    html! {
        time datetime=(Timestamp(at)) title=(exact) data-ago {
            (age_text(at, OffsetDateTime::now_utc()))
        }
    }
}

/// Renders when something is due, such as `in 90 s` or `now`. Unlike [`time_ago`], it never turns
/// into an age.
pub fn time_until(at: OffsetDateTime) -> Html {
    let now = OffsetDateTime::now_utc();
    let is_due = (at - now).whole_seconds() < JUST_NOW_SECONDS;

    html! { time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } data-ago="due" {
        @if is_due { "now" } @else { (age_text(at, now)) }
    } }
}

/// Renders the exact time. The page's JavaScript shows it in the reader's time zone, and keeps UTC
/// as the tooltip.
pub fn date_time(at: impl Into<OffsetDateTime>) -> Html {
    let at = at.into();
    let text = format!("{} UTC", to_the_second(at));
    html! { time datetime=(Timestamp(at)) title=(text) data-local="date" { (text) } }
}

/// Like [`date_time`], but the page's JavaScript replaces today's date with `Today`.
pub fn recent_time(at: OffsetDateTime) -> Html {
    let text = format!("{} UTC", to_the_second(at));
    html! { time datetime=(Timestamp(at)) title=(text) data-local="recent" { (text) } }
}

/// The time of day, with the date unless it is today. The page's JavaScript shows it in the
/// reader's time zone.
pub fn short_time(at: OffsetDateTime) -> Html {
    let format = if at.date() == OffsetDateTime::now_utc().date() {
        format_description!("[hour]:[minute]:[second]")
    } else {
        format_description!("[day padding:none] [month repr:short] [hour]:[minute]")
    };

    html! {
        time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } data-local="short" {
            (at.format(format).unwrap_or_default())
        }
    }
}

/// The end of a period. It always names its day, so that a label can't hide a change of day.
pub fn dated_time(at: OffsetDateTime) -> Html {
    let format = format_description!(
        "[day padding:none] [month repr:short] [year] [hour]:[minute]:[second] UTC"
    );

    html! {
        time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } data-local="dated" {
            (at.format(format).unwrap_or_default())
        }
    }
}

/// The exact time, and how long ago it is.
pub fn date_and_age(at: impl Into<OffsetDateTime>) -> Html {
    let at = at.into();
    html! { (date_time(at)) " " span.quiet { "(" (time_ago(at)) ")" } }
}

/// [`time_ago`], or other words if there is no time.
pub fn time_ago_or(at: Option<impl Into<OffsetDateTime>>, otherwise: &str) -> Html {
    match at {
        Some(at) => time_ago(at),
        None => html! { span.quiet { (otherwise) } },
    }
}

/// [`date_and_age`], or other words if there is no time.
pub fn date_and_age_or(at: Option<impl Into<OffsetDateTime>>, otherwise: &str) -> Html {
    match at {
        Some(at) => date_and_age(at),
        None => html! { span.quiet { (otherwise) } },
    }
}

/// How a status looks. Each tone has its own icon, so that nobody needs to tell colours apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// Done, or running as it should.
    Good,
    /// Failed; an operator has to act.
    Bad,
    /// Needs attention, but is not a failure of the relay.
    Warning,
    /// In progress; nobody has to act.
    Busy,
    /// Stopped on purpose.
    Idle,
}

impl Tone {
    /// The CSS class that gives the tone its colour.
    pub fn class(self) -> &'static str {
        match self {
            Tone::Good => "good",
            Tone::Bad => "bad",
            Tone::Warning | Tone::Busy => "wait",
            Tone::Idle => "idle",
        }
    }

    /// The name of the tone's icon.
    pub fn icon(self) -> &'static str {
        match self {
            Tone::Good => "check",
            Tone::Bad => "failed",
            Tone::Warning => "warn",
            Tone::Busy => "clock",
            Tone::Idle => "idle",
        }
    }
}

/// The icon of a tone, in its colour. Screen readers skip it, so it needs text beside it.
pub fn sign(tone: Tone) -> Html {
    styled_icon(tone.icon(), &format!("sign {}", tone.class()))
}

/// Renders a status as its tone's icon, followed by its words.
pub fn status(tone: Tone, words: impl ToHtml) -> Html {
    html! { span.state { (sign(tone)) " " (words) } }
}

/// A URL as people read it: `example.com/webhooks`.
pub fn without_scheme(url: &str) -> &str {
    let (_, rest) = url.split_once("://").unwrap_or(("", url));
    rest.strip_suffix('/').unwrap_or(rest)
}

/// Text with a capital first letter.
pub fn sentence_case(text: &str) -> String {
    let mut letters = text.chars();
    let Some(first) = letters.next() else {
        return String::new();
    };
    first.to_uppercase().chain(letters).collect()
}

/// Renders text in which backticks mark code, as in messages for the terminal. An unmatched
/// backtick stays as it is.
pub fn prose(text: &str) -> Html {
    let parts: Vec<&str> = text.split('`').collect();
    html! { @for (index, part) in parts.iter().enumerate() {
        @if index % 2 == 0 { (part) }
        @else if index + 1 < parts.len() { code { (part) } }
        @else { "`" (part) }
    } }
}

/// A count such as "1,204". A count above a `max` of 1,000 is written as "1,000+".
pub fn count(number: i64, max: i64) -> String {
    if number > max {
        format!("{}+", grouped(max))
    } else {
        grouped(number)
    }
}

/// Formats a share, such as 33%. It never rounds up to 100%.
pub fn percent(part: i64, whole: i64) -> String {
    if whole == 0 {
        return "–".to_owned();
    }

    let max = if part < whole { 99.0 } else { 100.0 };
    let percent = part as f64 / whole as f64 * 100.0;
    format!("{:.0}%", percent.min(max))
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::Duration;

    #[test]
    fn ages_have_one_unit() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::days(1000);
        let age = |seconds: i64| age_text(now - Duration::seconds(seconds), now);

        assert_eq!(
            [0, 59, 600, 7_300, 300_000, -90].map(age),
            [
                "just now",
                "59 s ago",
                "10 min ago",
                "2 h ago",
                "3 d ago",
                "in 90 s"
            ]
        );
    }

    #[test]
    fn counts_are_cut_and_shares_are_in_percent() {
        assert_eq!(count(7, 1000), "7");
        assert_eq!(count(1001, 1000), "1,000+");

        assert_eq!(percent(1, 3), "33%");
        assert_eq!(percent(0, 0), "–");
        assert_eq!([percent(999, 1000), percent(7, 7)], ["99%", "100%"]);
    }

    #[test]
    fn only_pairs_of_backticks_mark_code() {
        assert_eq!(
            prose("set `<a>`, not `b").into_string(),
            "set <code>&lt;a&gt;</code>, not `b"
        );
    }
}
