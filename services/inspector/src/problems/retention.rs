//! The rules for data that stays longer than its retention says (docs/design/storage.md#retention).
//! Only administrators see these problems.

use super::draft::{Assessment, Draft, duration_text};
use super::relay::subject;
use super::store::retention::{AmbiguousPeriod, Keeper, RetentionFacts};
use crate::ui::wording::{are, counted, join_names, size};
use hooks_input::period;
use hooks_inspector_api::problems::{ProblemKind, Severity};
use hooks_inspector_api::shell::name_or_id;
use time::Duration;

/// A shorter lag of maintenance's own time keeps too little data to mention.
const MIN_LAG: Duration = Duration::HOUR;
/// The advice on kept events names at most this many subscriptions in its command.
const MAX_RELEASED: usize = 20;

/// Applies all rules.
pub fn examine(facts: &RetentionFacts) -> Vec<Assessment> {
    let drafts = [
        kept_events(facts),
        lagging_time(facts),
        ambiguous_periods(&facts.ambiguous),
    ];

    let subject = subject("Retention");
    let drafts = drafts.into_iter().flatten();
    drafts.map(|draft| draft.about(&subject)).collect()
}

/// Reports the expired events that the last run of maintenance has left for subscriptions.
fn kept_events(facts: &RetentionFacts) -> Option<Draft> {
    let last_run = &facts.last_run;
    let events = last_run.kept_events;
    if events == 0 {
        return None;
    }

    let summary = format!(
        "{} {} kept past retention ({}).",
        counted(events, "event"),
        are(events),
        size(last_run.kept_bytes.unsigned_abs())
    );
    let (reason, advice) = match facts.keepers.first() {
        Some(first) => {
            let names = facts.keepers.iter().map(|keeper| keeper.name.clone());
            let reason = format!("They have not been delivered to {}.", join_names(names));
            (reason, release_advice(first, &facts.keepers))
        }
        None => (
            "The subscriptions that needed them were deleted.".to_owned(),
            "The next run of maintenance deletes them.".to_owned(),
        ),
    };

    let message = format!("{summary} {reason}");
    let alert = format!("{message} {advice}");
    let draft = Draft::new(ProblemKind::EventsKept, Severity::Warning, message);
    Some(draft.reminder(&alert).alert(alert).advice(advice))
}

fn release_advice(first: &Keeper, keepers: &[Keeper]) -> String {
    let argument = |keeper: &Keeper| name_or_id(&keeper.name, keeper.id.as_str()).to_string();
    let first = argument(first);
    let all: Vec<String> = keepers.iter().take(MAX_RELEASED).map(argument).collect();
    let all = all.join(" ");

    format!(
        "Each subscription's own problem says how to send them, or how to dismiss unreadable ones. \
         You can also cancel all of its deliveries, as with `hooksctl deliveries cancel -s {first} \
         --include-given-up`, or delete it. The next run of maintenance then deletes the events. \
         To delete only these events, at once and even on a full disk, run `hooks-push-worker \
         --release {all}` as the maintenance job."
    )
}

/// Reports that the time by which maintenance deletes was behind the clock in its last run.
fn lagging_time(facts: &RetentionFacts) -> Option<Draft> {
    let last_run = &facts.last_run;
    let lag = last_run.set_at - last_run.own_time;
    if lag < MIN_LAG {
        return None;
    }

    let message = format!(
        "Deleting is {} behind the clock. Maintenance deletes as if it were {}, because it has not \
         run for days, or because the database's clock has leapt to {}.",
        duration_text(lag),
        last_run.own_time.date(),
        last_run.set_at.date()
    );
    let advice = "If that date is wrong, correct the clock. Otherwise maintenance catches up by \
                  itself, by a day each day. To catch up at once, run `hooks-push-worker \
                  --catch-up` as the maintenance job.";

    let alert = format!("{message} {advice}");
    let draft = Draft::new(ProblemKind::RetentionLagging, Severity::Warning, message);
    Some(draft.alert(alert).advice(advice))
}

/// Reports settings such as `retention: 6m`, by which nothing is deleted.
fn ambiguous_periods(settings: &[AmbiguousPeriod]) -> Option<Draft> {
    let first = settings.first()?;
    let names = join_names(settings.iter().map(|setting| match &setting.source {
        Some(source) => format!("the retention of source {source}"),
        None => format!("`{}` in hooks.yaml", setting.key),
    }));

    let message = format!("A retention can mean months or minutes. Nothing is deleted by {names}.");
    let mut remedy = "Correct it in hooks.yaml, and reload the services.".to_owned();
    if let Some(source) = settings.iter().find_map(|setting| setting.source.as_ref()) {
        remedy += &format!(
            " For a source that isn't in that file, use `hooksctl sources update {source} \
             --retention PERIOD`."
        );
    }
    let advice = format!("{}. {remedy}", period::describe_readings(&first.written));

    let alert = format!("{message} {remedy}");
    let draft = Draft::new(ProblemKind::RetentionAmbiguous, Severity::Warning, message);
    Some(draft.alert(alert).advice(advice))
}
