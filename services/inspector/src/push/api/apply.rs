//! `POST /api/subscriptions/apply`: checks many changes to subscriptions, and makes all or none.

use super::subscriptions::{
    change_warnings, ensure_source, notes, parse_new_subscription, secret_advice, try_change,
    try_new, with_default_timeout,
};
use crate::http::error::Error;
use crate::http::{Json, RequestContext};
use crate::push::filter::NewMeaning;
use crate::push::subscriptions::batch::{self, BatchError, CONCURRENT_STEPS, Step};
use crate::push::subscriptions::{CreatedSubscription, check_start, waiting};
use crate::push::{SettingsContext, filter, settings_context, subscriptions};
use crate::sources::store::sources::heads;
use futures_util::future::join_all;
use hooks_core::db::reschedule;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::{ExposeSecret as _, FieldError};
use hooks_filter::Filter;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::push::{
    ApplyRequest, ApplyResult, ApplyStep, CreatedByStep, StepResult, Subscription,
    SubscriptionVersion,
};
use hooks_postgres::Connection;
use hooks_push_api::settings::{StartPosition, SubscriptionSettings};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

/// Enough for [`ApplyRequest::MAX_STEPS`] subscriptions with 3 KiB of settings each.
pub(crate) const MAX_BODY_BYTES: usize = 16 << 20;
/// After this time, no further filter, ordering key or script is tried on recent events.
const TRYING_TIME: Duration = Duration::from_secs(5);

impl From<BatchError> for Error {
    fn from(error: BatchError) -> Self {
        let message = format!("this request has changed nothing, because {error}; plan again");
        match error {
            BatchError::Outdated(_) => Error::conflict(ErrorCode::PlanOutdated, message),
            BatchError::LosesEvents { .. } => {
                Error::conflict(ErrorCode::EventsUndelivered, message)
            }
            BatchError::Step(error) => error.into(),
        }
    }
}

/// A step that is ready to be written, or what is invalid in it.
type Checked<'a> = Result<Step<'a>, Vec<FieldError>>;

pub(crate) async fn apply(
    context: RequestContext,
    Json(request): Json<ApplyRequest>,
) -> Result<Json<ApplyResult>, Error> {
    check_list(&request.steps)?;

    let db = context.connection().await?;
    let all = subscriptions::list(&db, None).await?;
    let checker = Checker::new(&context, &db, &all).await?;
    let checked = checker.check_all(&request.steps).await?;
    let editor = checker.editor;

    if request.dry_run {
        let mut result = outcomes(&db, &checked).await?;
        // If each request held two connections, the pool could deadlock.
        drop(db);
        add_warnings(&context, &checked, &mut result).await?;
        return Ok(Json(result));
    }

    let steps = valid_steps(checked)?;
    let committed = batch::commit(&db, &editor, &steps).await?;
    for id in &committed.moved {
        // The response must not fail any more, because it may have the only copy of a secret.
        if let Err(error) = reschedule::restart(&db, id).await {
            log::warn!("the retries of {id} keep their schedule despite its new URL: {error}");
        }
    }
    drop(db);

    Ok(Json(report(&context, &steps, committed.created).await))
}

/// Rejects too many steps, and two steps for one subscription.
fn check_list(steps: &[ApplyStep]) -> Result<(), Error> {
    if steps.len() > ApplyRequest::MAX_STEPS {
        let message = format!("must be at most {}", ApplyRequest::MAX_STEPS);
        return Err(Error::invalid_field("steps", message));
    }

    let mut ids = HashSet::new();
    let mut new_names = HashSet::new();
    for (index, step) in steps.iter().enumerate() {
        let (existing, new_name) = match step {
            ApplyStep::Create {
                subscription,
                replaces,
            } => (replaces.as_ref(), subscription.get("name")),
            ApplyStep::Update { subscription, .. } | ApplyStep::Delete { subscription } => {
                (Some(subscription), None)
            }
        };

        let repeats_id = existing.is_some_and(|version| !ids.insert(&version.id));
        let new_name = new_name.and_then(Value::as_str);
        let repeats_name = new_name.is_some_and(|name| !new_names.insert(name));
        if repeats_id || repeats_name {
            let message = "an earlier step is for the same subscription";
            return Err(Error::invalid_field(&format!("steps.{index}"), message));
        }
    }
    Ok(())
}

/// Checks steps against the subscriptions and sources that exist.
struct Checker<'a, 'r> {
    context: &'r RequestContext,
    db: &'r Connection,
    editor: SettingsContext,
    by_id: HashMap<&'a SubscriptionId, &'a Subscription>,
    names: HashSet<&'a str>,
    /// The newest sequence of each source.
    newest: HashMap<String, i64>,
}

impl<'a, 'r> Checker<'a, 'r> {
    async fn new(
        context: &'r RequestContext,
        db: &'r Connection,
        all: &'a [Subscription],
    ) -> Result<Self, Error> {
        let heads = heads(db).await?;
        let newest = heads.into_iter().map(|head| (head.source, head.sequence));

        Ok(Self {
            context,
            db,
            editor: settings_context(context)?,
            by_id: all.iter().map(|one| (&one.id, one)).collect(),
            names: all.iter().map(|one| one.settings.name.as_str()).collect(),
            newest: newest.collect(),
        })
    }

    /// Checks all steps. Fails only for what is not the fault of a step's settings.
    async fn check_all(&self, steps: &[ApplyStep]) -> Result<Vec<Checked<'a>>, Error> {
        let mut checked = Vec::new();
        for chunk in steps.chunks(CONCURRENT_STEPS) {
            let mut checks = Vec::new();
            for step in chunk {
                checks.push(self.check(step));
            }

            for result in join_all(checks).await {
                checked.push(match result {
                    Ok(step) => Ok(step),
                    Err(error) => Err(field_errors(error)?),
                });
            }
        }
        Ok(checked)
    }

    async fn check(&self, step: &ApplyStep) -> Result<Step<'a>, Error> {
        match step {
            ApplyStep::Create {
                subscription,
                replaces,
            } => {
                let replaces = match replaces {
                    Some(version) => Some(self.find(version)?),
                    None => None,
                };
                self.check_new(subscription.clone(), replaces).await
            }
            ApplyStep::Update {
                subscription,
                settings,
            } => {
                let before = self.find(subscription)?;
                if settings.contains_key("name") {
                    return Err(Error::invalid_field("name", "cannot be changed in a step"));
                }
                let changes = with_default_timeout(self.context, before, settings.clone())?;
                Ok(Step::update(self.db, &self.editor, before, changes).await?)
            }
            ApplyStep::Delete { subscription } => Ok(Step::delete(self.find(subscription)?)),
        }
    }

    async fn check_new(
        &self,
        fields: Map<String, Value>,
        replaces: Option<&'a Subscription>,
    ) -> Result<Step<'a>, Error> {
        let new = parse_new_subscription(self.context, fields)?;
        let name = &new.settings.name;
        let is_freed = replaces.is_some_and(|old| old.settings.name == *name);
        if self.names.contains(name.as_str()) && !is_freed {
            return Err(BatchError::Outdated(name.clone()).into());
        }

        ensure_source(self.context, &new.source)?;
        let Some(&newest) = self.newest.get(&new.source) else {
            let message = "has no event log yet; start ingest with this source first";
            return Err(Error::invalid_field("source", message));
        };
        if let StartPosition::After(sequence) = new.start {
            check_start(sequence, newest)?;
        }

        Ok(Step::create(&self.editor, &new, replaces).await?)
    }

    /// Finds a subscription, unless it has changed since the client read it.
    fn find(&self, version: &SubscriptionVersion) -> Result<&'a Subscription, BatchError> {
        match self.by_id.get(&version.id).copied() {
            Some(current) if current.updated_at == version.updated_at => Ok(current),
            Some(current) => Err(BatchError::Outdated(current.settings.name.clone())),
            None => Err(BatchError::Outdated(version.id.to_string())),
        }
    }
}

/// What is invalid in a step. Any other error is passed on, and ends the request.
fn field_errors(error: Error) -> Result<Vec<FieldError>, Error> {
    match error {
        Error::Invalid(errors) => Ok(errors),
        Error::InvalidAs { message, .. }
        | Error::Conflict {
            code: ErrorCode::SecretUnreadable,
            message,
        } => Ok(vec![message.into()]),
        error => Err(error),
    }
}

fn valid_steps(checked: Vec<Checked<'_>>) -> Result<Vec<Step<'_>>, Error> {
    let mut steps = Vec::new();
    let mut all_errors = Vec::new();
    for (index, step) in checked.into_iter().enumerate() {
        match step {
            Ok(step) => steps.push(step),
            Err(errors) => {
                let path = format!("steps.{index}");
                all_errors.extend(errors.into_iter().map(|error| error.within(&path)));
            }
        }
    }

    if all_errors.is_empty() {
        Ok(steps)
    } else {
        Err(Error::Invalid(all_errors))
    }
}

/// Says for each step of a dry run what is invalid, what it would change, and what it would lose.
async fn outcomes(db: &Connection, checked: &[Checked<'_>]) -> Result<ApplyResult, Error> {
    let deadline = waiting::deadline();
    let mut result = ApplyResult::default();
    for chunk in checked.chunks(CONCURRENT_STEPS) {
        let mut reads = Vec::new();
        for step in chunk {
            reads.push(outcome(db, step, deadline));
        }
        for step in join_all(reads).await {
            result.steps.push(step?);
        }
    }
    Ok(result)
}

async fn outcome(
    db: &Connection,
    checked: &Checked<'_>,
    deadline: Instant,
) -> Result<StepResult, Error> {
    let mut result = StepResult::default();
    match checked {
        Ok(step) => {
            result.changed = step.changed().to_vec();
            if let Some(existing) = step.existing() {
                result.loss = step.loss(db, existing, deadline).await?;
            }
        }
        Err(errors) => result.errors.clone_from(errors),
    }
    Ok(result)
}

/// Whether trying these settings means reading recent events.
fn reads_events(settings: &SubscriptionSettings) -> bool {
    settings.has_keys() || settings.transform.is_some()
}

/// Adds the warnings of a dry run. The new filters of a source are tried together, so that its
/// events are read only once.
async fn add_warnings(
    context: &RequestContext,
    checked: &[Checked<'_>],
    result: &mut ApplyResult,
) -> Result<(), Error> {
    let mut new_filters: BTreeMap<String, Vec<(usize, Filter)>> = BTreeMap::new();
    let mut new_meanings: BTreeMap<String, Vec<NewMeaning>> = BTreeMap::new();
    let mut updates = Vec::new();
    for (index, step) in checked.iter().enumerate() {
        let Ok(step) = step else { continue };
        let mut add_filter = |source: &str, settings: &SubscriptionSettings| {
            if let Some(Ok(filter)) = settings.r#where.as_ref().map(Filter::try_from) {
                let filters = new_filters.entry(source.to_owned()).or_default();
                filters.push((index, filter));
            }
        };

        if let Some(new) = step.new_subscription() {
            add_filter(&new.source, &new.settings);
        } else if let Some(before) = step.existing()
            && let Some(edited) = step.edited()
            && !step.changed().is_empty()
        {
            let (stored, new) = (&before.settings.r#where, &edited.settings.r#where);
            if new != stored {
                add_filter(&edited.source, &edited.settings);
            }
            if let Some(meaning) = NewMeaning::of(index, stored.as_ref(), new.as_ref()) {
                new_meanings
                    .entry(edited.source.clone())
                    .or_default()
                    .push(meaning);
            }
            updates.push((index, before, edited, step.changed()));
        }
    }

    let deadline = Instant::now() + TRYING_TIME;
    for (source, filters) in new_filters {
        if Instant::now() > deadline {
            result.untried += filters.len() as i64;
            continue;
        }

        let unmatched = filter::without_match(context, &source, filters).await?;
        for (index, _) in unmatched.filters {
            result.steps[index].unmatched = (unmatched.checked > 0).then_some(unmatched.checked);
        }
    }

    for (index, before, edited, changed) in updates {
        let step = &mut result.steps[index];
        if reads_events(&edited.settings) && Instant::now() > deadline {
            result.untried += 1;
        } else {
            (step.key_preview, step.warnings) = try_change(context, &edited, changed).await;
        }
        step.warnings
            .extend(change_warnings(context, before, &edited, changed));
    }

    for (source, meanings) in new_meanings {
        for meaning in NewMeaning::compare(context, &source, meanings).await? {
            result.steps[meaning.index].warnings.push(meaning.warning());
        }
    }
    Ok(())
}

/// Describes the committed steps. This never fails, because the changes are stored.
async fn report(
    context: &RequestContext,
    steps: &[Step<'_>],
    created: Vec<Option<CreatedSubscription>>,
) -> ApplyResult {
    let deadline = Instant::now() + TRYING_TIME;
    let mut result = ApplyResult::default();

    for (step, created) in steps.iter().zip(created) {
        let mut outcome = StepResult {
            changed: step.changed().to_vec(),
            ..StepResult::default()
        };

        if let Some(created) = created {
            let subscription = &created.subscription;
            if reads_events(&subscription.settings) && Instant::now() > deadline {
                result.untried += 1;
            } else {
                (outcome.key_preview, outcome.warnings) = try_new(context, subscription).await;
            }

            let new = step.new_subscription();
            let is_generated = new.is_some_and(|new| new.secret.is_none());
            outcome.created = Some(CreatedByStep {
                id: subscription.id.clone(),
                cursor: subscription.cursor,
                signing_secret: is_generated.then(|| created.secret.expose_secret().to_owned()),
                secret_advice: secret_advice(context, subscription),
                notes: notes(context, subscription),
            });
        }
        result.steps.push(outcome);
    }
    result
}
