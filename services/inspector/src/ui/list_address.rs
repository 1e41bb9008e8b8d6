//! The address of the list of events, for the pages that read it and those that link to it.

use super::links::with_query;
use crate::http::error::Error;
use crate::http::{Pairs, period_start};
use hooks_core::{FieldError, Timestamp};
use std::ops::Range;
use std::str::FromStr;
use time::OffsetDateTime;

/// A parameter of the list's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Param {
    Source,
    Search,
    Type,
    Subscription,
    Tab,
    /// Why deliveries have failed, or why requests were rejected.
    Cause,
    /// A period before now, such as `24h`.
    Last,
    From,
    Until,
    /// Where the page begins.
    Cursor,
    /// The subscription of the row whose details are shown, in the tabs where an event has one row
    /// for each subscription.
    Recipient,
}

impl Param {
    /// The parameters that decide which rows the list has.
    pub const FILTERS: [Self; 9] = [
        Self::Source,
        Self::Search,
        Self::Type,
        Self::Subscription,
        Self::Tab,
        Self::Cause,
        Self::Last,
        Self::From,
        Self::Until,
    ];
    /// The filters by time.
    pub const PERIOD: [Self; 3] = [Self::Last, Self::From, Self::Until];

    /// Its name in a query or a form.
    pub fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Search => "q",
            Self::Type => "type",
            Self::Subscription => "subscription",
            Self::Tab => "state",
            Self::Cause => "cause",
            Self::Last => "last",
            Self::From => "from",
            Self::Until => "until",
            Self::Cursor => "cursor",
            Self::Recipient => "recipient",
        }
    }
}

/// A tab of the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tab {
    All,
    Failures,
    Waiting,
    Delivered,
    Cancelled,
    /// The events that a filter could not read. Only their problem links to it.
    Unreadable,
    /// The events of Failures, Waiting, Cancelled and Unreadable together. It is not in the tab bar,
    /// but other pages link to it.
    Undelivered,
    /// The events without any delivery. It can only be reached by typing its URL.
    WithoutDeliveries,
}

impl Tab {
    const VARIANTS: [Self; 8] = [
        Self::All,
        Self::Failures,
        Self::Waiting,
        Self::Delivered,
        Self::Cancelled,
        Self::Unreadable,
        Self::Undelivered,
        Self::WithoutDeliveries,
    ];

    /// The tab's name on the page, and its value in the URL.
    fn words(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::All => ("All", None),
            Self::Failures => ("Failures", Some("failures")),
            Self::Waiting => ("Waiting", Some("waiting")),
            Self::Delivered => ("Delivered", Some("delivered")),
            Self::Cancelled => ("Cancelled", Some("cancelled")),
            Self::Unreadable => ("Unreadable", Some("unreadable")),
            Self::Undelivered => ("Undelivered", Some("undelivered")),
            Self::WithoutDeliveries => ("Without deliveries", Some("none")),
        }
    }

    /// Its name on the page.
    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// The value of [`Param::Tab`] that selects this tab. None for [`Tab::All`], the default.
    pub fn value(self) -> Option<&'static str> {
        self.words().1
    }

    /// Whether the tab's rows are events. Otherwise, each row is one event for one subscription.
    pub fn lists_events(self) -> bool {
        !matches!(self, Self::Failures | Self::Waiting)
    }
}

/// An address of the list. The default is the newest page of all events.
///
/// It keeps the values as they were typed, so that a page can show an invalid one beside its error.
#[derive(Debug, Clone, Default)]
pub struct ListAddress(Pairs);

impl ListAddress {
    /// The path of the list without any parameter.
    pub const PATH: &str = "/events";

    /// The list that a request describes: its filters, its page, and the row whose details are
    /// shown. The links and forms on an event's page keep all of these.
    pub fn of(query: &Pairs) -> Self {
        let mut all = names(&Param::FILTERS);
        all.extend([Param::Cursor.name(), Param::Recipient.name()]);
        Self(query.only(&all))
    }

    /// The newest page of the list that a request describes.
    pub fn filters_of(query: &Pairs) -> Self {
        Self(query.only(&names(&Param::FILTERS)))
    }

    /// The list of a source's events.
    pub fn of_source(name: &str) -> Self {
        Self::default().with(Param::Source, name)
    }

    /// The list of a subscription's events.
    pub fn of_subscription(id: &str) -> Self {
        Self::default().with(Param::Subscription, id)
    }

    /// A tab without other filters.
    pub fn of_tab(tab: Tab) -> Self {
        Self::default().with_tab(tab)
    }

    /// The value of a parameter, unless it is empty.
    pub fn get(&self, param: Param) -> Option<&str> {
        self.0.get(param.name())
    }

    /// Whether a parameter has a value.
    pub fn has(&self, param: Param) -> bool {
        self.get(param).is_some()
    }

    /// Whether any filter has a value.
    pub fn is_filtered(&self) -> bool {
        Param::FILTERS.into_iter().any(|param| self.has(param))
    }

    /// The chosen tab, or none if the address names one that does not exist.
    pub fn tab(&self) -> Option<Tab> {
        let value = self.get(Param::Tab);
        Tab::VARIANTS.into_iter().find(|tab| tab.value() == value)
    }

    /// Whether the rows of the chosen tab are deliveries.
    pub fn lists_deliveries(&self) -> bool {
        self.tab().is_some_and(|tab| !tab.lists_events())
    }

    /// The value of a parameter for the database. Fails if it contains NUL, which PostgreSQL cannot
    /// store.
    pub fn text(&self, param: Param) -> Result<Option<String>, Error> {
        self.0.text(param.name())
    }

    /// Parses the value of a parameter.
    pub fn value<T: FromStr<Err = FieldError>>(&self, param: Param) -> Result<Option<T>, Error> {
        self.0.value(param.name())
    }

    /// Parses the start of the chosen period.
    pub fn period_start(&self) -> Result<Option<OffsetDateTime>, Error> {
        let from = self.0.timestamp(Param::From.name())?;
        period_start(self.get(Param::Last), from)
    }

    /// Parses the end of the chosen period.
    pub fn period_end(&self) -> Result<Option<OffsetDateTime>, Error> {
        self.0.timestamp(Param::Until.name())
    }

    /// This address with another value for a parameter.
    pub fn with(&self, param: Param, value: &str) -> Self {
        self.with_optional(param, Some(value))
    }

    /// This address with a parameter replaced or removed.
    pub fn with_optional(&self, param: Param, value: Option<&str>) -> Self {
        Self(self.0.replacing(param.name(), value))
    }

    /// This address in another tab.
    pub fn with_tab(&self, tab: Tab) -> Self {
        self.with_optional(Param::Tab, tab.value())
    }

    /// This address without these parameters.
    pub fn without(&self, params: &[Param]) -> Self {
        Self(self.0.without(&names(params)))
    }

    /// This address with only these parameters.
    pub fn only(&self, params: &[Param]) -> Self {
        Self(self.0.only(&names(params)))
    }

    /// The parameters, for a link that adds some of its own.
    pub fn query(&self) -> &Pairs {
        &self.0
    }

    /// The link to the list.
    pub fn path(&self) -> String {
        self.at(Self::PATH)
    }

    /// The link to another page that takes the list's parameters, such as the export.
    pub fn at(&self, path: &str) -> String {
        with_query(path, &self.0)
    }

    /// The link to the events of a period. The times are left unescaped to keep it short, because a
    /// plot has such a link for each of its slots.
    pub fn path_during(&self, period: &Range<OffsetDateTime>) -> String {
        let path = self.without(&Param::PERIOD).path();
        let separator = if path == Self::PATH { '?' } else { '&' };

        let from = format!("{}={}", Param::From.name(), Timestamp(period.start));
        let until = format!("{}={}", Param::Until.name(), Timestamp(period.end));
        format!("{path}{separator}{from}&{until}")
    }
}

fn names(params: &[Param]) -> Vec<&'static str> {
    params.iter().map(|param| param.name()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_inspector_api::events::SearchQuery;

    #[test]
    fn address_keeps_only_the_parameters_of_the_list() {
        let query = Pairs::parse("q=a%26b&view=hex&type=&cursor=c&source=shop");

        assert_eq!(
            ListAddress::of(&query).path(),
            "/events?q=a%26b&cursor=c&source=shop"
        );
        assert_eq!(
            ListAddress::filters_of(&query).path(),
            "/events?q=a%26b&source=shop"
        );
    }

    #[test]
    fn every_tab_is_read_back_and_known_to_the_api() {
        for tab in Tab::VARIANTS {
            let address = ListAddress::of_tab(Tab::Failures).with_tab(tab);
            let search: SearchQuery = address.query().deserialize().unwrap();

            assert_eq!(address.tab(), Some(tab));
            assert_eq!(search.state.is_none(), tab == Tab::All);
        }
    }

    #[test]
    fn invalid_values_are_kept() {
        let address = ListAddress::of(&Pairs::parse("state=lost&until=soon"));

        assert_eq!(address.tab(), None);
        assert!(address.period_end().is_err());
        assert_eq!(address.path(), "/events?state=lost&until=soon");
    }
}
