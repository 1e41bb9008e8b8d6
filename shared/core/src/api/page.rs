//! Pagination. Both subscribe's and the inspector's API return lists in this form.

use super::Unjudged;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use utoipa::openapi::schema::{
    ArrayBuilder, KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type,
};
use utoipa::openapi::{Ref, RefOr};
use utoipa::{PartialSchema, ToSchema};

/// The maximum number of rows in a page of the inspector's API. It limits the size of one response,
/// and the work to produce it.
pub const MAX_PAGE_SIZE: i64 = 500;

/// A part of a list. Follow `next` until it is missing: a page may be empty and still have a next
/// one, because a request reads a limited number of rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page<T> {
    /// The rows of this page.
    pub items: Vec<T>,
    /// Path and query of the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl<T> From<Vec<T>> for Page<T> {
    /// A whole list as its only page.
    fn from(items: Vec<T>) -> Self {
        Self { items, next: None }
    }
}

fn page_schema<T: ToSchema>() -> ObjectBuilder {
    let next = "Link to the next page; missing on the last page. A page may be empty and still \
                have a next one.";

    ObjectBuilder::new()
        .property(
            "items",
            ArrayBuilder::new().items(Ref::from_schema_name(T::name())),
        )
        .required("items")
        .property(
            "next",
            ObjectBuilder::new()
                .schema_type(Type::String)
                .description(Some(next)),
        )
}

impl<T: ToSchema> PartialSchema for Page<T> {
    fn schema() -> RefOr<Schema> {
        page_schema::<T>().into()
    }
}

/// Written by hand, because the derived name would be the same for every `T`.
impl<T: ToSchema> ToSchema for Page<T> {
    fn name() -> Cow<'static, str> {
        format!("{}Page", T::name()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((T::name().into_owned(), T::schema()));
        T::schemas(schemas);
    }
}

/// Advice on a search that has found nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SearchHint {
    /// A possible reason, for people to read. The wording is not stable.
    pub message: String,
    /// A value for `q` that may find more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<String>,
}

/// A [`Page`] of a list that can be searched.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchPage<T> {
    /// The rows, and the link to the next page.
    #[serde(flatten)]
    pub page: Page<T>,
    /// Why the search may have found nothing. Only an empty first page has hints.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hints: Vec<SearchHint>,
    /// The time up to which the inspector's search has looked, if there is a next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub searched_to: Option<crate::Timestamp>,
    /// The events that the page leaves out, because a condition cannot read their body.
    #[serde(default, skip_serializing_if = "Unjudged::is_empty")]
    pub unreadable: Unjudged,
}

impl<T: ToSchema> PartialSchema for SearchPage<T> {
    fn schema() -> RefOr<Schema> {
        let hints = ArrayBuilder::new()
            .items(Ref::from_schema_name(SearchHint::name()))
            .description(Some(
                "Why `q` may have found nothing. Only an empty first page can have hints.",
            ));

        let searched_to = ObjectBuilder::new()
            .schema_type(Type::String)
            .format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)))
            .description(Some(
                "The time up to which the inspector has searched. `next` continues there.",
            ));

        page_schema::<T>()
            .property("hints", hints)
            .property("unreadable", Unjudged::schema())
            .property("searched_to", searched_to)
            .into()
    }
}

/// Uses the same schema name as [`Page`], because generated clients depend on that name.
impl<T: ToSchema> ToSchema for SearchPage<T> {
    fn name() -> Cow<'static, str> {
        Page::<T>::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((SearchHint::name().into_owned(), SearchHint::schema()));
        Page::<T>::schemas(schemas);
    }
}
