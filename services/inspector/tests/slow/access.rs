//! Tries every route of the table with every kind of caller.

use crate::support::access::{Credential, assert_gates};
use hooks_inspector::routes::table;

#[tokio::test]
async fn every_route_that_is_not_public_rejects_invalid_credentials() {
    assert_gates(table().iter().collect(), &[Credential::Invalid]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_listener_tokens_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Listener]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_personal_tokens_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Personal]).await;
}

#[tokio::test]
async fn every_route_accepts_exactly_the_sessions_in_the_table() {
    assert_gates(table().iter().collect(), &[Credential::Session]).await;
}
