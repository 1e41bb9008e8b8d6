//! Finds the links in a page of the guide.

/// The addresses of the links in a page.
pub fn links(page: &str) -> impl Iterator<Item = &str> {
    page.split("<a href=\"")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
}
