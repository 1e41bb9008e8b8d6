//! The request for a list, with the sources and subscriptions that it refers to.

use super::filter::parse_filter;
use super::page::PAGE_ROWS;
use super::tab::Tab;
use crate::events::EventFilter;
use crate::events::undelivered::Scope;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::push::store::undelivered::with_replays_from;
use crate::push::subscriptions;
use crate::sources::store::sources::{Head, heads};
use crate::ui::links::with_query;
use hooks_core::db::Connection;
use hooks_inspector_api::push::Subscription;

/// What all parts of the workspace need to know about the request.
#[derive(Debug)]
pub(super) struct View<'a> {
    pub context: &'a RequestContext,
    /// The filters of the list.
    pub query: Pairs,
    pub tab: Tab,
    /// The filters without the page.
    pub filter: EventFilter,
    pub visible: VisibleSources,
    /// The heads of the visible sources. They are read before the rows, so that the live stream may
    /// repeat an event but never skips one.
    pub heads: Vec<Head>,
    /// The subscriptions whose deliveries the caller may see.
    pub subscriptions: Vec<Subscription>,
    /// The subscription that the list is limited to. It can be a deleted one.
    pub chosen: Option<Subscription>,
}

impl<'a> View<'a> {
    /// Reads what the filters in `query` refer to.
    pub async fn read(
        context: &'a RequestContext,
        db: &Connection,
        query: Pairs,
    ) -> Result<Self, Error> {
        let filter = parse_filter(context, &query, PAGE_ROWS)?;
        let visible = context.caller.visible_sources();
        let mut heads = heads(db).await?;
        heads.retain(|head| visible.covers(&head.source));

        let chosen = match filter.find_subscription(db, &visible).await? {
            Some(choice) => Some(subscriptions::show(db, &choice.id).await?),
            None => None,
        };

        Ok(Self {
            context,
            tab: Tab::of(filter.push),
            subscriptions: visible_subscriptions(db, &visible).await?,
            query,
            filter,
            visible,
            heads,
            chosen,
        })
    }

    /// The deliveries that this filter lists in Failed and Pending.
    pub fn scope<'b>(&'b self, filter: &'b EventFilter) -> Scope<'b> {
        let subscriptions = match &self.chosen {
            Some(chosen) => std::slice::from_ref(chosen),
            None => &self.subscriptions,
        };
        Scope {
            subscriptions,
            visible: &self.visible,
            filter,
        }
    }

    /// The heads of the sources whose events the tab All lists.
    pub fn listed_heads(&self) -> Vec<Head> {
        let heads = self
            .heads
            .iter()
            .filter(|head| self.filter.covers(&head.source));
        heads.cloned().collect()
    }

    pub fn has_search(&self) -> bool {
        !self.filter.search.is_empty()
    }

    pub fn has_period(&self) -> bool {
        self.filter.from.is_some() || self.filter.until.is_some()
    }

    pub fn is_first_page(&self) -> bool {
        !self.context.query.has("cursor")
    }

    /// The address of the newest page of the list.
    pub fn path(&self) -> String {
        with_query("/events", &self.query)
    }

    /// The address of a tab with the same filters.
    pub fn tab_path(&self, tab: Tab) -> String {
        let (_, push) = tab.words();
        with_query("/events", self.query.without(&["cause"]).with("push", push))
    }

    /// The address of the list with one parameter changed.
    pub fn path_with(&self, name: &str, value: Option<&str>) -> String {
        with_query("/events", self.query.with(name, value))
    }

    /// The address of the list with another period, or with none.
    pub fn path_with_period(&self, period: &[(&str, &str)]) -> String {
        let others = self.query.without(&["last", "from", "until"]);
        let query = Pairs::parse(&format!("{others}&{}", Pairs::from_slice(period)));
        with_query("/events", query)
    }
}

/// The subscriptions of the visible sources, and those to which their events were replayed.
async fn visible_subscriptions(
    db: &Connection,
    visible: &VisibleSources,
) -> Result<Vec<Subscription>, Error> {
    let mut all = subscriptions::list(db, None).await?;
    let Some(sources) = visible.names() else {
        return Ok(all);
    };

    let hidden_ids: Vec<_> = all
        .iter()
        .filter(|subscription| !visible.covers(&subscription.source))
        .filter(|subscription| subscription.failed > 0 || subscription.open > 0)
        .map(|subscription| &subscription.id)
        .collect();
    let recipients = with_replays_from(db, &hidden_ids, sources).await?;

    all.retain(|subscription| {
        visible.covers(&subscription.source) || recipients.contains(&subscription.id)
    });
    Ok(all)
}
