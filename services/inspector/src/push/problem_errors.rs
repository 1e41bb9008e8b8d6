//! Reads problems together with the failures behind them. Both are counted in one snapshot, so that
//! their numbers add up.

use super::failure_groups::FailureGroups;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::problems::{Problems, query_for};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::problems::{MAX_WITH_ERRORS, Problem, ProblemQuery};
use hooks_inspector_api::sources::Source;
use hooks_postgres::in_one_snapshot;

/// Like [`Problems::read`], and adds the most frequent errors to the most urgent problems, as the
/// caller may see them.
pub async fn problems_with_errors(
    context: &RequestContext,
    sources: &[Source],
    query: &ProblemQuery,
) -> Result<Problems, Error> {
    let db = context.connection().await?;
    let (mut problems, all_groups) = in_one_snapshot(&db, async {
        let mut problems = Problems::read_on(context, &db, sources, Some(query)).await?;
        let mut all_groups = Vec::new();
        for (id, _) in quoting_errors(&mut problems) {
            all_groups.push(FailureGroups::read(&db, &id).await?);
        }
        Ok::<_, Error>((problems, all_groups))
    })
    .await?;

    for ((_, problem), groups) in quoting_errors(&mut problems).zip(all_groups) {
        problem.errors = groups.into_frequent_errors(context, &db).await?;
    }
    Ok(problems)
}

/// Like [`Problems::read_one`], and groups the subscription's failures.
pub async fn problems_with_failures(
    context: &RequestContext,
    id: &SubscriptionId,
) -> Result<(Problems, FailureGroups), Error> {
    let db = context.connection().await?;
    let (problems, mut groups) = in_one_snapshot(&db, async {
        let problems = Problems::read_on(context, &db, &[], Some(&query_for(id))).await?;
        Ok::<_, Error>((problems, FailureGroups::read(&db, id).await?))
    })
    .await?;

    groups.read_examples(context, &db).await?;
    Ok((problems, groups))
}

/// The problems that list their errors, each with its subscription.
fn quoting_errors(problems: &mut Problems) -> impl Iterator<Item = (SubscriptionId, &mut Problem)> {
    problems
        .all
        .iter_mut()
        .filter(|problem| problem.is_about_failures())
        .take(MAX_WITH_ERRORS)
        .filter_map(|problem| Some((problem.subject.subscription_id.clone()?, problem)))
}
