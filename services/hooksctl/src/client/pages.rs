//! Reads a list that a service returns in pages. Both APIs link to the next page in `next`.

use super::Endpoint;
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::api::{SearchHint, SearchPage, Unjudged};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::marker::PhantomData;
use url::Url;

/// The pages of a list. Nothing is requested until they are read.
#[derive(Debug)]
pub struct Pages<'a, T> {
    endpoint: &'a Endpoint,
    /// The URL of the next page. `None` after the last page.
    next: Option<Url>,
    /// The name of the list in error messages.
    about: String,
    /// The time up to which the inspector has searched, if it has said so.
    pub searched_to: Option<Timestamp>,
    /// The events so far that were left out, because a condition cannot read them.
    pub unjudged: Unjudged,
    item: PhantomData<fn() -> T>,
}

/// What [`Pages`] reads of a response.
#[derive(Deserialize)]
struct Response<T> {
    items: Vec<T>,
    next: Option<String>,
    searched_to: Option<Timestamp>,
    #[serde(default)]
    unreadable: Unjudged,
}

impl Endpoint {
    pub(super) fn pages<T>(
        &self,
        segments: &[&str],
        query: &impl Serialize,
        about: &str,
    ) -> Result<Pages<'_, T>> {
        let next = Some(self.query_url(segments, query)?);
        Ok(Pages {
            endpoint: self,
            next,
            about: about.to_owned(),
            searched_to: None,
            unjudged: Unjudged::default(),
            item: PhantomData,
        })
    }
}

impl<T: DeserializeOwned> Pages<'_, T> {
    /// The next page, or `None` at the end. A page can be empty although more follow, because a
    /// request reads a limited number of rows.
    pub async fn next(&mut self) -> Result<Option<Vec<T>>> {
        let Some(mut url) = self.next.take() else {
            return Ok(None);
        };
        let response: Response<T> = self.endpoint.get(url.clone(), &self.about).await?;
        self.searched_to = response.searched_to;
        self.unjudged.extend(response.unreadable);

        // Use only the link's query. Its path lacks the prefix that a proxy may need, and following
        // the whole link could send the token elsewhere.
        if let Some((_, query)) = response
            .next
            .as_deref()
            .and_then(|link| link.split_once('?'))
        {
            url.set_query(Some(query));
            self.next = Some(url);
        }

        Ok(Some(response.items))
    }

    /// Requests the first page of a search, and returns only its search hints.
    pub async fn hints(self) -> Result<Vec<SearchHint>> {
        let Some(url) = self.next else {
            return Ok(Vec::new());
        };
        let page: SearchPage<T> = self.endpoint.get(url, &self.about).await?;
        Ok(page.hints)
    }

    /// The query of the next page, or `None` at the end.
    pub fn next_query<Q: DeserializeOwned>(&self) -> Option<Q> {
        serde_html_form::from_str(self.next.as_ref()?.query()?).ok()
    }

    pub fn has_next(&self) -> bool {
        self.next.is_some()
    }

    /// Returns at most `limit` items, and whether there are more.
    pub async fn take(mut self, limit: usize) -> Result<(Vec<T>, bool)> {
        let mut items = Vec::new();
        while let Some(page) = self.next().await? {
            items.extend(page);
            let has_more = items.len() > limit || (items.len() == limit && self.has_next());
            if has_more {
                items.truncate(limit);
                return Ok((items, true));
            }
        }
        Ok((items, false))
    }

    pub async fn all(self) -> Result<Vec<T>> {
        let (items, _) = self.take(usize::MAX).await?;
        Ok(items)
    }

    /// The first item that matches. Later pages are not requested.
    pub async fn find(mut self, matches: impl Fn(&T) -> bool) -> Result<Option<T>> {
        while let Some(page) = self.next().await? {
            if let Some(item) = page.into_iter().find(&matches) {
                return Ok(Some(item));
            }
        }
        Ok(None)
    }
}
