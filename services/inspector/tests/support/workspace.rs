//! A subscription with deliveries in every state, and readers for its lists.

use super::event_pages::{deliver, open, subscribe};
use super::test_app::{Browser, TestApp};

/// A relay on which every kind of delivery exists once.
pub struct Mixed {
    pub app: TestApp,
    pub ada: Browser,
    pub shop: String,
}

/// | event | type | shop | billing |
/// |---|---|---|---|
/// | 1 | a | given up, 503 | given up, 500 |
/// | 2 | b | retrying later, 500 | delivered |
/// | 3 | a | retrying now, 503 | untried |
/// | 4 | b | untried | backlog |
/// | 5 | a | waits for its key | backlog |
/// | 6 | b | cancelled | backlog |
pub async fn mixed() -> Mixed {
    let (app, ada) = open(&["a", "b", "a", "b", "a", "b"]).await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    let billing = subscribe(&app, &ada, "billing", "latest").await;
    for (subscription, sequence, state, status) in [
        (&shop, 1, "failed", 503),
        (&shop, 2, "pending", 500),
        (&shop, 3, "pending", 503),
        (&shop, 4, "pending", 500),
        (&shop, 5, "pending", 500),
        (&shop, 6, "cancelled", 500),
        (&billing, 1, "failed", 500),
        (&billing, 2, "delivered", 200),
        (&billing, 3, "pending", 500),
    ] {
        deliver(&app, subscription, sequence, state, status).await;
    }

    let is_untried = format!("id in ('dlv_{shop}_4', 'dlv_{shop}_5', 'dlv_{billing}_3')");
    for statement in [
        format!("delete from attempts where delivery_{is_untried}"),
        format!("update deliveries set attempts = 0, cycle_attempts = 0 where {is_untried}"),
        format!("update deliveries set next_attempt_at = now() where id = 'dlv_{shop}_3'"),
        "update deliveries set next_attempt_at = null, key_hash = gen_random_uuid()
         where sequence = 5"
            .to_owned(),
        format!("update subscription_cursors set cursor = 3 where subscription_id = '{billing}'"),
    ] {
        app.db.execute(&statement, &[]).await;
    }
    Mixed { app, ada, shop }
}

/// The values of an attribute that begin with `prefix`, in the order of the page.
pub fn attributes(html: &str, before: &str, prefix: &str) -> Vec<String> {
    let values = html
        .split(before)
        .skip(1)
        .filter_map(|rest| rest.split('"').next());
    let matching = values.filter(|value| value.starts_with(prefix));
    matching.map(|value| value.replace("&amp;", "&")).collect()
}

/// The rows of Failures or Waiting, such as `alpha/1 for shop`, sorted.
pub fn listed(html: &str) -> Vec<String> {
    let rows = html.split("<li class=\"row").skip(1);
    let titles = rows.map(|row| attributes(row, " title=\"", "").remove(0));
    let mut names: Vec<String> = titles
        .filter_map(|title| Some(title.split_once(',')?.0.to_owned()))
        .collect();
    names.sort();
    names
}

/// Each delivery as its row names it, with everything that an action can change.
pub async fn states(app: &TestApp) -> Vec<(String, String)> {
    let sql = "select format('%s/%s for %s', d.source, sequence, name),
            concat(state, next_attempt_at, cycle_attempts)
        from deliveries d join subscriptions s on s.id = subscription_id order by 1";
    let rows = app.db.query(sql, &[]).await;
    rows.iter().map(|row| (row.get(0), row.get(1))).collect()
}
