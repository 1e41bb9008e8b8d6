//! The rules for data that stays longer than its retention says (ADR 44). Only administrators see
//! these problems.

use super::draft::{Assessment, Draft, duration_text};
use super::relay::subject;
use super::store::retention::{AmbiguousPeriod, Keeper, RetentionFacts};
use crate::ui::wording::{are, counted, join_names, size};
use hooks_core::timing::period;
use hooks_inspector_api::problems::{ProblemKind, Severity};
use hooks_inspector_api::shell::name_or_id;
use time::Duration;

/// A shorter lag of maintenance's own time keeps too little data to mention.
const MIN_LAG: Duration = Duration::HOUR;

/// Applies all rules. In development, a relay is often stopped for days, so a lag is normal there.
pub fn examine(facts: &RetentionFacts, is_development: bool) -> Vec<Assessment> {
    let drafts = [
        kept_events(facts),
        lagging_time(facts).filter(|_| !is_development),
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
            (reason, release_advice(first))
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

fn release_advice(keeper: &Keeper) -> String {
    let name = name_or_id(&keeper.name, keeper.id.as_str());
    format!(
        "Send them, as the subscription's own problem advises, and the next run of maintenance \
         deletes them. To do without them, delete the subscription, or cancel all that it hasn't \
         received with `hooksctl deliveries cancel -s {name} --include-given-up`. To delete only \
         these events, at once and even on a full disk, run `hooks-push-worker --release {name}` \
         as the maintenance job."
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

    let message = format!(
        "{} can mean months or minutes. Nothing is deleted by {names}.",
        counted(settings.len() as i64, "period")
    );
    let remedy = "Correct it in hooks.yaml and reload the services, or for a managed or removed \
                  source with `hooksctl sources update --retention`.";
    let advice = format!("{}. {remedy}", period::describe_readings(&first.written));

    let alert = format!("{message} {remedy}");
    let draft = Draft::new(ProblemKind::RetentionAmbiguous, Severity::Warning, message);
    Some(draft.alert(alert).advice(advice))
}
