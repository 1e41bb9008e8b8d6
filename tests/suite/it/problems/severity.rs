//! When failures and rejected requests begin to need attention.

use crate::support::problem_steps::Step::*;
use crate::support::push_relay;
use crate::support::receiver_outage::system_events;
use crate::support::severity::{EVENT, SHOP, UNTIL_THREE_ARE_REJECTED, run};

#[tokio::test]
async fn burst_of_rejections_alerts_if_no_event_follows() {
    let mut relay = push_relay(SHOP).await;
    relay.db.evaluate_alerts(1).await;

    let five_minutes_later = Sql(
        "update source_heads set last_received_at = last_received_at - interval '5 minutes'
        where source = 'NAME';
        update source_rejections
        set provider_first_at = provider_first_at - interval '5 minutes',
            provider_last_at = provider_last_at - interval '5 minutes'",
    );
    let burst = [
        EVENT,
        WrongKey(3),
        UNTIL_THREE_ARE_REJECTED,
        five_minutes_later,
    ];
    run(&mut relay, &burst).await;
    system_events(&relay, "rejecting.opened").await;
}
