//! The request for a list, with the sources and subscriptions that it refers to.

use super::filter::parse_filter;
use super::page::PAGE_ROWS;
use crate::event_log::store::events::SequenceRange;
use crate::events::EventFilter;
use crate::events::selection::Sequences;
use crate::events::undelivered::UndeliveredScope;
use crate::http::RequestContext;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::push::store::undelivered::with_replays_from;
use crate::push::subscriptions;
use crate::sources::store::sources::{SourceHead, heads};
use crate::ui::list_address::{ListAddress, Param, Tab};
use hooks_inspector_api::push::Subscription;
use hooks_postgres::Connection;
use std::collections::HashMap;

/// What all parts of the workspace need to know about the request.
#[derive(Debug)]
pub(super) struct ListView<'a> {
    pub context: &'a RequestContext,
    /// The full address of the request, including the paging cursor and the open row.
    pub requested: ListAddress,
    /// The address with only the filters, which leads to the list's newest page.
    pub address: ListAddress,
    pub tab: Tab,
    /// The parsed filters, without the paging cursor.
    pub filter: EventFilter,
    pub visible: VisibleSources,
    /// The heads of the visible sources. The rows and the counts of events end there, and the
    /// stream of new events begins there, so that the browser can add to the counts.
    pub heads: Vec<SourceHead>,
    /// The subscriptions whose deliveries the caller may see.
    pub subscriptions: Vec<Subscription>,
    /// The subscription that the list is limited to. It can be a deleted one.
    pub selected_subscription: Option<Subscription>,
}

impl<'a> ListView<'a> {
    /// Reads what the filters in `address` refer to.
    pub async fn read(
        context: &'a RequestContext,
        db: &Connection,
        address: ListAddress,
    ) -> Result<Self, Error> {
        let filter = parse_filter(context, &address, PAGE_ROWS)?;
        let visible = context.caller.visible_sources();
        let mut heads = heads(db).await?;
        heads.retain(|head| visible.covers(&head.source));

        let selected_subscription = match filter.find_subscription(db, &visible).await? {
            Some(choice) => Some(subscriptions::show(db, &choice.id).await?),
            None => None,
        };

        Ok(Self {
            context,
            requested: ListAddress::of(&context.query),
            tab: address.tab().unwrap_or(Tab::All),
            subscriptions: visible_subscriptions(db, &visible).await?,
            address,
            filter,
            visible,
            heads,
            selected_subscription,
        })
    }

    /// Selects the deliveries that the Failures and Waiting tabs list with this filter.
    pub fn scope<'b>(&'b self, filter: &'b EventFilter) -> UndeliveredScope<'b> {
        let subscriptions = match &self.selected_subscription {
            Some(selected) => std::slice::from_ref(selected),
            None => &self.subscriptions,
        };
        UndeliveredScope {
            subscriptions,
            visible: &self.visible,
            filter,
        }
    }

    /// The heads of the sources whose events the All tab lists.
    pub fn listed_heads(&self) -> Vec<SourceHead> {
        let heads = self
            .heads
            .iter()
            .filter(|head| self.filter.covers(&head.source));
        heads.cloned().collect()
    }

    /// The sequences of each visible source, up to its head.
    pub fn logs(&self) -> Vec<SequenceRange> {
        let log = |head: &SourceHead| SequenceRange::new(&head.source, 1..=head.sequence);
        self.heads.iter().map(log).collect()
    }

    /// The same for a filter, which then leaves out the events that have arrived since.
    pub fn up_to_heads(&self) -> HashMap<String, Sequences> {
        Sequences::by_source(self.logs())
    }

    pub fn has_search(&self) -> bool {
        !self.filter.search.is_empty()
    }

    pub fn has_period(&self) -> bool {
        self.filter.from.is_some() || self.filter.until.is_some()
    }

    pub fn is_first_page(&self) -> bool {
        !self.requested.has(Param::Cursor)
    }

    /// The address of the newest page of the list.
    pub fn path(&self) -> String {
        self.address.path()
    }

    /// The address of a tab with the same filters.
    pub fn tab_path(&self, tab: Tab) -> String {
        self.address.without(&[Param::Cause]).with_tab(tab).path()
    }

    /// The address of the list with one parameter changed.
    pub fn path_with(&self, param: Param, value: Option<&str>) -> String {
        self.address.with_optional(param, value).path()
    }

    /// The address of the list with another period, or with none.
    pub fn path_with_period(&self, period: &[(Param, &str)]) -> String {
        let mut address = self.address.without(&Param::PERIOD);
        for (param, value) in period {
            address = address.with(*param, value);
        }
        address.path()
    }
}

/// The subscriptions of the visible sources. A subscription of another source is included too if
/// visible events were replayed to it, and it has open or given-up deliveries.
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
