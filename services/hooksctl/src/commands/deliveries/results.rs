//! Waits for the results of a bulk retry and prints them, for a user at a terminal.

use super::outcome::{MAX_WAIT, POLL_INTERVAL};
use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _, first_line};
use crate::interrupt::unless_interrupted;
use crate::output::{
    Hint, Mark, Paint, Screen, grouped, hooksctl, is_unicode, line, note, printable, prose, quoted,
    see_also,
};
use anyhow::Result;
use hooks_inspector_api::bulk_replay::{BatchResults, ReplayedEvents, ResultCounts};
use hooks_push_api::SubscriptionState;
use std::collections::BTreeSet;
use tokio::time::{Instant, sleep, timeout_at};

/// For how many subscriptions a command is suggested, so that the results stay on the screen.
const MAX_COMMANDS: usize = 5;

/// The queued deliveries of one subscription and source.
struct Group {
    queued: ReplayedEvents,
    /// The results that were last read.
    results: Option<BatchResults>,
}

impl Group {
    fn counts(&self) -> ResultCounts {
        match &self.results {
            Some(results) => results.counts,
            None => ResultCounts {
                queued: self.queued.events.len() as i64,
                ..ResultCounts::default()
            },
        }
    }

    /// The name of the subscription, or its id while the name is unknown.
    fn name(&self) -> &str {
        match &self.results {
            Some(results) => &results.name,
            None => self.queued.subscription.as_str(),
        }
    }

    fn is_active(&self) -> bool {
        let results = self.results.as_ref();
        results.is_none_or(|results| results.state == SubscriptionState::Active)
    }

    /// Whether more results will come without anybody's help.
    fn is_sending(&self) -> bool {
        let results = self.results.as_ref();
        self.is_active() && results.is_none_or(|results| results.untried > 0)
    }
}

/// Follows the `first` of `count` queued deliveries, and prints what has become of them.
///
/// The retry is already stored, so neither a failed attempt, nor Ctrl-C, nor an inspector that stops
/// responding is an error.
pub(crate) async fn report(
    inspector: &Inspector,
    first: Vec<ReplayedEvents>,
    count: i64,
) -> Result<()> {
    let mut groups = Vec::new();
    for queued in first {
        groups.push(Group {
            queued,
            results: None,
        });
    }

    let listed = total(&groups).queued;
    if listed < count {
        prose(&format!(
            "Queued {}. These are the results of the first {listed}:",
            grouped(count)
        ))?;
    }

    if let Err(error) = unless_interrupted(follow(inspector, &mut groups)).await
        && !error.is_exit(Exit::Interrupted)
    {
        note(&format!(
            "warning: cannot read the results: {}",
            first_line(&error)
        ));
    }

    print_counts(&groups)?;
    print_commands(&groups)
}

/// Updates the results until no more are expected, or none has come for [`MAX_WAIT`].
async fn follow(inspector: &Inspector, groups: &mut [Group]) -> Result<()> {
    let screen = Screen::with_status(false);
    let listed = total(groups).queued;
    let mut deadline = Instant::now() + MAX_WAIT;

    while groups.iter().any(Group::is_sending) && Instant::now() < deadline {
        screen.status(format!("Sending {listed}: {}", total(groups)));
        sleep(POLL_INTERVAL).await;

        for group in groups.iter_mut().filter(|group| group.is_sending()) {
            let request = inspector.replay_results(&group.queued);
            let Ok(response) = timeout_at(deadline, request).await else {
                return Ok(());
            };

            let results = response?;
            if results.counts.queued < group.counts().queued {
                deadline = Instant::now() + MAX_WAIT;
            }
            group.results = Some(results);
        }
    }
    Ok(())
}

fn total(groups: &[Group]) -> ResultCounts {
    let mut total = ResultCounts::default();
    for group in groups {
        total.add(&group.counts());
    }
    total
}

fn print_counts(groups: &[Group]) -> Result<()> {
    let counts = total(groups);
    let inactive = groups.iter().filter(|group| !group.is_active());
    let stopped: i64 = inactive.map(|group| group.counts().queued).sum();
    let waiting = counts.queued - stopped;

    let retrying_words = match counts.retrying {
        1 => "failed again, and is retrying",
        _ => "failed again, and are retrying",
    };
    let given_up_words = match counts.failed {
        1 => "failed again, and was given up",
        _ => "failed again, and were given up",
    };
    let waiting_words = match waiting {
        1 => "has no result yet. The relay keeps sending it.",
        _ => "have no result yet. The relay keeps sending them.",
    };

    for (mark, count, words) in [
        (Mark::Good, counts.delivered, "delivered"),
        (Mark::Retry, counts.retrying, retrying_words),
        (Mark::Bad, counts.failed, given_up_words),
        (Mark::Neutral, counts.cancelled, "cancelled or replaced"),
        (
            Mark::Neutral,
            stopped,
            "not sent, because the subscription is not active",
        ),
        (Mark::Neutral, waiting, waiting_words),
    ] {
        if count > 0 {
            let mark = mark.painted(Paint::stdout(), is_unicode());
            prose(&format!("{mark} {count} {words}"))?;
        }
    }
    Ok(())
}

/// Suggests looking at the subscriptions with failures, and at those that still lack results.
fn print_commands(groups: &[Group]) -> Result<()> {
    let mut failing = BTreeSet::new();
    let mut waiting = BTreeSet::new();
    for group in groups {
        let counts = group.counts();
        if counts.retrying > 0 || counts.failed > 0 || !group.is_active() {
            failing.insert(group.name());
        } else if counts.queued > 0 {
            waiting.insert(group.name());
        }
    }

    for (purpose, names) in [("See why", failing), ("See later", waiting)] {
        let commands: Vec<Hint> = names
            .into_iter()
            .take(MAX_COMMANDS)
            .map(|name| hooksctl!("push show {}", quoted(&printable(name))))
            .collect();
        if !commands.is_empty() {
            line(&see_also(Paint::stdout(), purpose, &commands))?;
        }
    }
    Ok(())
}
