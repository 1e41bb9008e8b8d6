//! Rejected requests, and the problems that they cause.

use super::problem_steps::Step::{self, *};
use hooks_testkit::relay::Relay;

pub const SHOP: &str = "  shop: {verifier: generic_api_key, secret: KEY}";
pub const EVENT: Step = Store(1, "cus_1");
pub const UNTIL_THREE_ARE_REJECTED: Step =
    Await("select sum(provider_requests) = 3 from source_rejections");

pub async fn run(relay: &mut Relay, steps: &[Step]) {
    for step in steps {
        step.run(relay, "shop").await;
    }
}
