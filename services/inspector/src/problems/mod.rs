//! The one place that decides what is wrong with a source, a subscription or the relay
//! (docs/design/console.md#problems).
//!
//! `store` reads the facts, and the rules in `relay`, `source`, `subscription`, `failures`,
//! `unreadable` and `missing` turn them into [`Assessment`]s. Pages and the API use [`Problems`],
//! and alerts use [`Survey`].

pub mod draft;
pub mod failures;
pub mod missing;
pub mod relay;
pub mod resend;
mod retention;
pub mod source;
pub mod store;
mod subscription;
pub mod unreadable;

pub use draft::{Assessment, Presence};
pub use subscription::BRIEF_FAILURE;

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::problems::{Problem, ProblemKind, ProblemQuery, Severity, SubjectKind};
use hooks_inspector_api::sources::{Source, SourceStatus};
use hooks_inspector_domain::store::audit::{self, AuditEntry};
use hooks_inspector_domain::store::restore;
use hooks_inspector_domain::store::store_problems::store_problems;
use hooks_postgres::{Connection, transaction};
use missing::RejectionPeriod;
use relay::RelayFacts;
use serde_json::json;
use std::collections::HashMap;
use store::SubscriptionFacts;
use time::{Duration, OffsetDateTime};

/// How many unreadable sources a [`Survey`] skips before it gives up. There is a limit because
/// reading each of them can take until a timeout.
const MAX_UNREADABLE: usize = 10;

/// The problems that a caller may see. The list is never cut off, so a subject without an entry is
/// healthy.
#[derive(Debug)]
pub struct Problems {
    /// The problems, with the most urgent first.
    pub all: Vec<Problem>,
    /// The examined subscriptions. Idle subscriptions, which have no pending or failed deliveries,
    /// may be left out.
    pub subscriptions: Vec<SubscriptionFacts>,
}

impl Problems {
    /// Examines the relay, these sources, and the subscriptions that match the query.
    ///
    /// If `query` is None, no subscription is examined, whereas an empty query selects all visible
    /// ones. The caller must be allowed to see `sources`.
    pub async fn read(
        context: &RequestContext,
        sources: &[Source],
        query: Option<&ProblemQuery>,
    ) -> Result<Self, Error> {
        let db = context.connection().await?;
        Self::read_on(context, &db, sources, query).await
    }

    /// Like [`Self::read`], on a connection of the caller.
    pub async fn read_on(
        context: &RequestContext,
        db: &Connection,
        sources: &[Source],
        query: Option<&ProblemQuery>,
    ) -> Result<Self, Error> {
        let visible = context.caller.visible_sources();
        let examiner = Examiner {
            state: &context.state,
            db,
            relay: read_relay(db, visible.names()).await?,
            is_admin: context.caller.is_admin(),
            is_operator: context.caller.is_operator(),
        };

        let mut subscriptions = Vec::new();
        if let Some(query) = query {
            subscriptions =
                store::subscriptions(&context.state, db, query, visible.names()).await?;
        }

        let mut assessments = examiner.examine(sources, &subscriptions).await?;
        assessments.retain(Assessment::is_listed);

        let listed = assessments.into_iter().map(|assessment| assessment.problem);
        let mut all = with_failures_merged(listed);
        all.sort_by(|a, b| urgency(a).cmp(&urgency(b)));

        Ok(Self { all, subscriptions })
    }

    /// Examines the relay and one subscription.
    pub async fn read_one(context: &RequestContext, id: &SubscriptionId) -> Result<Self, Error> {
        Self::read(context, &[], Some(&query_for(id))).await
    }

    pub fn of_relay(&self) -> impl Iterator<Item = &Problem> {
        self.all
            .iter()
            .filter(|problem| problem.subject.kind == SubjectKind::Relay)
    }

    /// The source's own problems, without those of its subscriptions.
    pub fn of_source(&self, name: &str) -> impl Iterator<Item = &Problem> {
        self.all.iter().filter(move |problem| {
            problem.subject.kind == SubjectKind::Source && problem.subject.name == name
        })
    }

    pub fn of_subscription(&self, id: &SubscriptionId) -> impl Iterator<Item = &Problem> {
        self.all
            .iter()
            .filter(move |problem| problem.subject.subscription_id.as_ref() == Some(id))
    }
}

/// Selects one subscription.
pub fn query_for(id: &SubscriptionId) -> ProblemQuery {
    ProblemQuery {
        source: None,
        subscription: Some(id.clone()),
    }
}

/// The assessments of the whole relay, from which alerts are made. Unlike [`Problems`], this
/// includes hidden and unknown ones, and doesn't depend on a caller's rights.
#[derive(Debug)]
pub struct Survey {
    pub assessments: Vec<Assessment>,
    /// The examined subscriptions.
    pub subscriptions: Vec<SubscriptionFacts>,
    /// The sources whose subscriptions could not be read.
    pub unreadable_sources: Vec<String>,
}

impl Survey {
    pub async fn read(
        state: &AppState,
        db: &Connection,
        sources: &[Source],
    ) -> Result<Self, Error> {
        let examiner = Examiner {
            state,
            db,
            relay: read_relay(db, None).await?,
            is_admin: true,
            is_operator: true,
        };

        let (subscriptions, unreadable_sources) =
            readable_subscriptions(state, db, sources).await?;
        let assessments = examiner.examine(sources, &subscriptions).await?;
        Ok(Self {
            assessments,
            subscriptions,
            unreadable_sources,
        })
    }
}

/// Reads all subscriptions. If that fails, it reads them source by source, and also returns the
/// names of the sources that could not be read.
async fn readable_subscriptions(
    state: &AppState,
    db: &Connection,
    sources: &[Source],
) -> Result<(Vec<SubscriptionFacts>, Vec<String>), Error> {
    let mut query = ProblemQuery::default();
    if let Ok(all) = store::subscriptions(state, db, &query, None).await {
        return Ok((all, Vec::new()));
    }

    let mut subscriptions = Vec::new();
    let mut unreadable = Vec::new();
    for source in sources {
        query.source = Some(source.name.clone());
        match store::subscriptions(state, db, &query, None).await {
            Ok(facts) => subscriptions.extend(facts),
            Err(error) => {
                log::warn!("cannot check the subscriptions of {}: {error}", source.name);
                unreadable.push(source.name.clone());
                if unreadable.len() > MAX_UNREADABLE || unreadable.len() == sources.len() {
                    return Err(error.into());
                }
            }
        }
    }
    Ok((subscriptions, unreadable))
}

async fn read_relay(db: &Connection, visible: Option<&[String]>) -> Result<RelayFacts, Error> {
    Ok(RelayFacts {
        services: store::services(db).await?,
        store_problems: store_problems(db).await?,
        has_subscriptions: store::has_subscriptions(db, visible).await?,
    })
}

/// Dismisses the problem whose `occurrence_id` is in the request's path, and records that in the
/// audit log.
pub(crate) async fn dismiss(context: &RequestContext) -> Result<(), Error> {
    if dismiss_service(context).await? || unreadable::dismiss(context).await? {
        return Ok(());
    }
    missing::dismiss(context).await
}

/// Dismisses the warning about a stopped service. Returns false if the id in the path doesn't
/// belong to a process of such a service.
async fn dismiss_service(context: &RequestContext) -> Result<bool, Error> {
    let id = context.uuid("id", "problem")?;
    let db = context.connection().await?;

    transaction(&db, async {
        let Some(service) = store::forget_processes(&db, id).await? else {
            return Ok(false);
        };

        let entry = AuditEntry::new(AuditAction::ProblemDismiss, format!("problem:{id}"))
            .details(json!({"service": service}));
        audit::record(&db, &context.actor(), entry).await?;
        Ok(true)
    })
    .await
}

/// Merges each subscription's problems about failures into one. The problem about retries already
/// counts the given-up deliveries, so it replaces their problem and takes over its severity, and
/// its beginning if that is earlier.
fn with_failures_merged(problems: impl Iterator<Item = Problem>) -> Vec<Problem> {
    let mut merged: Vec<Problem> = Vec::new();
    for problem in problems {
        if problem.kind == ProblemKind::FailedDeliveries {
            let earlier = merged.iter_mut().rev();
            let mut of_subscription = earlier.take_while(|other| other.subject == problem.subject);
            if let Some(retries) = of_subscription.find(|other| other.is_about_failures()) {
                retries.severity = problem.severity;
                retries.since = retries.since.into_iter().chain(problem.since).min();
                continue;
            }
        }
        merged.push(problem);
    }
    merged
}

/// The sort key of a problem, which is lowest for the most urgent. Failing deliveries rank at least
/// as warnings, even while their severity is only `Notice`, because people come to look for them.
fn urgency(problem: &Problem) -> impl Ord {
    let mut rank = problem.severity;
    if problem.is_about_failures() {
        rank = rank.min(Severity::Warning);
    }
    (rank, problem.kind, &problem.subject.name)
}

/// Runs the rules, but only on the facts that the caller may see.
struct Examiner<'a> {
    state: &'a AppState,
    db: &'a Connection,
    is_admin: bool,
    is_operator: bool,
    relay: RelayFacts,
}

impl Examiner<'_> {
    async fn examine(
        &self,
        sources: &[Source],
        subscriptions: &[SubscriptionFacts],
    ) -> Result<Vec<Assessment>, Error> {
        let mut assessments = self.relay().await?;
        assessments.extend(self.sources(sources).await?);
        assessments.extend(self.subscriptions(subscriptions));
        assessments.extend(unreadable::examine(self.db, subscriptions).await?);
        Ok(assessments)
    }

    async fn relay(&self) -> Result<Vec<Assessment>, Error> {
        let mut problems = self.relay.outages(self.state);
        let restore_state = restore::state(self.db).await?;
        problems.extend(relay::restored(restore_state, self.is_admin));
        if !self.is_admin {
            return Ok(problems);
        }
        problems.extend(self.relay.process_problems(self.state));
        problems.extend(relay::overdue(&store::maintenance(self.db).await?));
        let retention_facts = store::retention::read(self.db).await?;
        problems.extend(retention::examine(&retention_facts));
        problems.extend(relay::unknown_sources(
            &store::unknown_sources(self.db).await?,
        ));

        let mut periods = missing::periods(self.db).await?;
        // Developers stop their relay all the time, so that is not worth a warning.
        if self.state.dev.is_some() {
            periods.retain(|period| period.cause != "stopped");
        }
        for (index, period) in periods.iter().enumerate() {
            problems.push(period.assessment(&periods[..index], self.state));
        }
        Ok(problems)
    }

    async fn sources(&self, sources: &[Source]) -> Result<Vec<Assessment>, Error> {
        let only = match sources {
            [] => return Ok(Vec::new()),
            [source] => Some(source.name.as_str()),
            _ => None,
        };
        let mut all_facts = store::sources(self.db, only).await?;

        let mut rejections = HashMap::new();
        if self.is_admin {
            let hour_ago = OffsetDateTime::now_utc() - Duration::HOUR;
            for recent in store::rejections(self.db, hour_ago).await? {
                rejections.insert(recent.source.clone(), recent);
            }
        }

        let mut periods: HashMap<String, Vec<RejectionPeriod>> = HashMap::new();
        for period in missing::rejected_periods(self.db, only).await? {
            periods
                .entry(period.source.clone())
                .or_default()
                .push(period);
        }

        let mut problems = Vec::new();
        for source in sources {
            let subject = source::subject(source);
            if source.status == SourceStatus::Deleted {
                problems.extend(source::removed(source).map(|draft| draft.about(&subject)));
                continue;
            }

            let mut facts = all_facts.remove(&source.name).unwrap_or_default();
            if !self.is_operator {
                facts.recovery_problem = None;
            }
            if !self.is_admin {
                facts.rejected_example = None;
                facts.rejection_diagnosis = None;
            }
            let drafts = source::examine(source, self.state, &facts, rejections.get(&source.name));
            problems.extend(drafts.into_iter().map(|draft| draft.about(&subject)));

            let rejecting_since = facts.rejecting_since.filter(|_| !facts.is_rejection_over);
            for period in periods.remove(&source.name).unwrap_or_default() {
                problems.extend(period.assessment(&subject, rejecting_since, self.state));
            }
        }
        Ok(problems)
    }

    fn subscriptions(&self, all: &[SubscriptionFacts]) -> Vec<Assessment> {
        let state = self.state;

        let mut problems = Vec::new();
        for facts in all {
            let rules = subscription::SubscriptionRules {
                facts,
                source: state.source(&facts.source),
                has_worker: self.relay.has_worker(),
                time_limits: state.config.time_limits,
                keyring: state.keyring.as_ref(),
            };
            let subject = rules.subject();
            problems.extend(
                rules
                    .examine()
                    .into_iter()
                    .map(|draft| draft.about(&subject)),
            );
        }
        problems
    }
}
