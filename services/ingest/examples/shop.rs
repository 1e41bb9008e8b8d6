//! An application that publishes an event for each order. The order and its event are in one transaction, so there is
//! never one without the other, whenever the application is killed.
//!
//! `shared/docs/guides/publish.md` says how to set up the database. Then:
//! `DATABASE_URL=postgres://… cargo run -p hooks-ingest --example shop -- 3`

use tokio_postgres::{Client, Error, NoTls};

/// Returns the number of the order and the id of its event.
async fn place_order(client: &mut Client, item: &str) -> Result<(i64, String), Error> {
    let transaction = client.transaction().await?;
    let insert = "insert into orders (item) values ($1) returning id";
    let order: i64 = transaction.query_one(insert, &[&item]).await?.get("id");
    let publish = "select hooks.publish('shop', 'order.placed', jsonb_build_object('id', $1::bigint, 'item', $2::text))";
    let event: String = transaction
        .query_one(publish, &[&order, &item])
        .await?
        .get("publish");
    transaction.commit().await?;
    Ok((order, event))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let orders: u32 = std::env::args()
        .nth(1)
        .map_or(Ok(1), |number| number.parse())?;
    let (mut client, connection) =
        tokio_postgres::connect(&std::env::var("DATABASE_URL")?, NoTls).await?;
    tokio::spawn(connection);
    for _ in 0..orders {
        let (order, event) = place_order(&mut client, "tea").await?;
        println!("order {order} placed, event {event}");
    }
    Ok(())
}
