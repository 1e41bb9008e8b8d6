//! A log of orders, with the services that read it.

use crate::receiver;
use crate::relay::{Testbed, stop};
use flate2::Compression;
use flate2::write::GzEncoder;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::Service;
use hooks_testkit::until;
use serde_json::json;
use std::io::Write as _;
use std::net::SocketAddr;
use std::time::Duration;
use time::OffsetDateTime;

/// The source of 1,000 further events, which are exported and replayed as a whole.
pub const SMALL_SOURCE: &str = "small";
/// The most events that one statement stores.
const BATCH: usize = 500;

/// Five deliveries were given up. Each of these subscriptions has a filter.
const SUBSCRIPTIONS: &str = "
    insert into subscriptions (id, name, source, url, secret, filter, created_by)
    select 'sub_' || n, 'sub_' || n, 's0', 'https://receiver.example/', '',
        jsonb_build_object('body', jsonb_build_object('id', 'x' || n)), ''
    from generate_series(2, {count}) n;
    insert into subscription_cursors (subscription_id, source, cursor, state)
    select id, source, last_sequence, 'active' from subscriptions join source_heads using (source)
    on conflict do nothing;
    insert into deliveries (id, subscription_id, source, sequence, received_at, state, failure,
        next_attempt_at, completed_at)
    select 'dlv_' || sequence, 'sub_2', source, sequence, received_at, 'failed', 'exhausted',
        now(), now()
    from events where source = 's0' and sequence <= 5;
    analyze";
const IS_INDEXED: &str = "select bool_and(last_sequence = (
        select coalesce(max(last_sequence), 0) from search_terms where source = head.source))
    from source_heads head";

#[derive(Debug, Clone, Copy)]
pub struct Shape {
    pub events: usize,
    pub days: u32,
    pub sources: usize,
    pub subscriptions: usize,
    /// The items of an order. Each adds about 115 bytes.
    pub items: usize,
    /// How many further events have a body that expands to 30 MB.
    pub compressed: usize,
    pub is_indexed: bool,
}

#[derive(Debug)]
pub struct Log {
    pub relay: Testbed,
    pub inspector: Service,
    pub subscribe: Service,
    pub receiver: SocketAddr,
}

impl Log {
    pub async fn create(folder: &str, shape: Shape) -> Self {
        let relay = Testbed::from_build(folder).await;
        store(&relay, shape).await;
        if !shape.is_indexed {
            let lock = "select pg_advisory_lock(7523094288207667817)";
            relay
                .client
                .batch_execute(lock)
                .await
                .expect("the indexer's lock");
        }

        let (receiver, _) = receiver::counting(Duration::ZERO).await;
        relay
            .subscribe("billing", "s0", receiver, &["--after", "latest"])
            .await;
        let sql = SUBSCRIPTIONS.replace("{count}", &shape.subscriptions.to_string());
        relay
            .client
            .batch_execute(&sql)
            .await
            .expect("subscriptions");

        let inspector = relay.start("hooks-inspector").await;
        let limit = Duration::from_mins(2) + Duration::from_millis(20) * shape.events as u32;
        let is_indexed = async || relay.database.query_one(IS_INDEXED, &[]).await.get(0);
        until(limit, "the index", async || {
            !shape.is_indexed || is_indexed().await
        })
        .await;
        relay.database.execute("vacuum analyze", &[]).await;

        Self {
            inspector,
            subscribe: relay.start("hooks-subscribe").await,
            receiver,
            relay,
        }
    }

    pub async fn stop(&self) {
        stop(&self.inspector).await;
        stop(&self.subscribe).await;
    }
}

/// Stores the events, spread evenly over the days. The sources take turns.
async fn store(relay: &Testbed, shape: Shape) {
    let batch = (shape.events / shape.sources / 20).clamp(4, BATCH);
    let period = Duration::from_hours(24) * shape.days;
    let start = OffsetDateTime::now_utc() - period;
    let event = |source| NewEvent {
        headers: b"Content-Type:application/json\nUser-Agent:Shop/1.0\n".to_vec(),
        ..NewEvent::of(source)
    };

    let sources: Vec<String> = (0..shape.sources).map(|n| format!("s{n}")).collect();
    for (first, source) in (0..shape.events).step_by(batch).zip(sources.iter().cycle()) {
        let bodies: Vec<String> = (first..first + batch).map(|n| order(n, shape)).collect();
        let event = NewEvent {
            received_at: Some(start + period.mul_f64(first as f64 / shape.events as f64)),
            ..event(source)
        };
        relay.database.append_bodies(&event, &bodies).await;
    }

    let small: Vec<String> = (0..1_000)
        .map(|n| order(shape.events + BATCH + n, shape))
        .collect();
    relay
        .database
        .append_bodies(&event(SMALL_SOURCE), &small)
        .await;

    if shape.compressed > 0 {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
        let large = format!("{{\"lines\": [{}0]}}", "\"a line\", ".repeat(3_000_000));
        gzip.write_all(large.as_bytes()).expect("compressed");

        let mut event = event("s0");
        event.headers.extend(b"Content-Encoding:gzip\n");
        event.body = gzip.finish().expect("compressed");
        relay
            .database
            .append_copies(&event, shape.compressed as i64)
            .await;
    }
}

/// An order. Seven have a rare surname, and many others have letters outside of ASCII.
fn order(number: usize, shape: Shape) -> String {
    const NAMES: [&str; 4] = ["Ada Byron", "Zoë Kravitz", "José Núñez", "Grace Hopper"];

    let step = shape.events / 7;
    let is_rare = number < 7 * step && number % step == 1;
    let items = (0..shape.items).map(|line| {
        let product = (number * 7_919 + line * 104_729) % 5_000;
        json!({
            "sku": format!("SKU-{product}"),
            "title": format!("Cotton shirt, size {}", product % 12),
            "url": format!("https://shop.example/p/{product}"),
            "qty": 1 + product % 9,
            "price": product * 3,
        })
    });

    let order = json!({
        "id": format!("ord_{number}"),
        "customer": {
            "name": if is_rare { "Jürgen Müller" } else { NAMES[number % NAMES.len()] },
            "email": format!("customer{}@example.com", number % 3_000),
        },
        "currency": "eur",
        "items": Vec::from_iter(items),
    });
    order.to_string()
}
