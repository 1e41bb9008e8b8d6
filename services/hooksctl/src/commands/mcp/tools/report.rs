//! The tool that shows the totals of a report.

use super::Tool;
use crate::args::period::Period;
use crate::commands::mcp::Context;
use crate::commands::mcp::arguments::{Limit, Search, Source};
use crate::commands::mcp::summary::short;
use anyhow::Result;
use hooks_input::moment::Zone;
use hooks_inspector_api::report::{CommaList, Grouping, Line, Report, ReportQuery};
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde_json::{Value, json};

/// Counts the events of a period, and says for each subscription what has become of them. Each
/// event has one outcome, and outcomes with no events are left out. `recovered` events have arrived
/// after a failure. `waiting`, `given_up` and `unreadable` ones have not arrived, and `unknown` ones
/// may not have. `deleted_before` means that retention has cut into the period.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetReport {
    source: Option<Source>,
    /// Only the subscription with this name.
    subscription: Option<String>,
    /// The start of the period, such as `2h`, `yesterday` or `2026-05-09T14:00:00Z`. Default: `24h`.
    since: Option<String>,
    /// The end of the period, written like `since`. Default: now.
    until: Option<String>,
    search: Option<Search>,
    /// Adds `groups`, by one or two of `hour`, `day` and `type`, such as `day,type`.
    #[schemars(with = "Option<String>")]
    by: Option<CommaList<Grouping>>,
}

impl Tool for GetReport {
    const NAME: &str = "get_report";

    async fn call(self, context: &Context) -> Result<Value> {
        let inspector = context.global.inspector()?;
        let since = self.since.as_deref().unwrap_or("24h");
        let period = Period::parse(Some(since), self.until.as_deref())?;
        let mut query = ReportQuery {
            source: self.source.as_deref().cloned(),
            q: self.search.map(String::from),
            from: period.start(),
            until: period.end(),
            by: self.by,
            zone: Some(Zone::system().name()),
            ..ReportQuery::default()
        };
        if let Some(name) = &self.subscription {
            query.subscription = Some(inspector.subscription_id(name).await?);
        }

        Ok(describe(&inspector.report(&query).await?))
    }
}

/// The report in three lists, each short enough for an agent's context.
fn describe(report: &Report) -> Value {
    let sources = report.sources.iter().map(|one| {
        json!({"source": one.source, "received": one.received, "deleted_before": one.deleted_before})
    });

    // If the list is cut, what needs attention must remain.
    let mut subscriptions = Vec::from_iter(report.subscriptions());
    subscriptions.sort_by_key(|(_, one)| one.total.unsettled() == 0);
    let totals = subscriptions
        .iter()
        .map(|(source, one)| one.total_line(source));

    let alone = report
        .sources
        .iter()
        .filter(|one| one.subscriptions.is_empty());
    let groups = (subscriptions.iter())
        .flat_map(|(source, one)| one.group_lines(source))
        .chain(alone.flat_map(|source| source.group_lines()));

    let mut lists = [
        Vec::from_iter(sources),
        Vec::from_iter(totals.map(describe_line)),
        Vec::from_iter(groups.map(describe_line)),
    ];
    let limit = usize::from(Limit::MAX);
    let has_more = report.is_truncated || lists.iter().any(|list| list.len() > limit);
    lists.iter_mut().for_each(|list| list.truncate(limit));

    let [sources, subscriptions, groups] = lists;
    json!({
        "since": report.from,
        "until": report.until,
        "sources": sources,
        "subscriptions": subscriptions,
        "groups": groups,
        "has_more": has_more,
        "unreadable": report.unreadable,
    })
}

fn describe_line(line: Line<'_>) -> Value {
    let mut value = json!({"source": line.source, "received": line.received});
    for column in [Grouping::Subscription, Grouping::Day, Grouping::Hour] {
        if let Some(label) = line.label(column) {
            value[column.as_str()] = json!(label);
        }
    }
    if let Some(event_type) = line.label(Grouping::Type) {
        value["untrusted"] = json!({"event_type": short(event_type)});
    }

    if let Some((_, balance)) = line.subscription {
        let mut outcomes = balance.outcomes.clone();
        outcomes.retain(|_, count| *count > 0);
        value["outcomes"] = json!(outcomes);
        value["delay_p50_seconds"] = json!(balance.delay_p50_seconds);
        value["delay_p95_seconds"] = json!(balance.delay_p95_seconds);
    }
    value
}
