//! The permission check lets in exactly the callers that the table of routes names.

use crate::support::access::{Credential, assert_gates};
use hooks_inspector::http::route::Route;
use hooks_inspector::routes::table;

#[tokio::test]
async fn each_kind_of_route_accepts_exactly_its_callers() {
    let kind = |route: &Route| (route.access, route.is_page(), route.changes());

    let mut examples: Vec<&Route> = Vec::new();
    for route in table() {
        if examples.iter().all(|example| kind(example) != kind(route)) {
            examples.push(route);
        }
    }
    assert_gates(examples, &Credential::ALL).await;
}
