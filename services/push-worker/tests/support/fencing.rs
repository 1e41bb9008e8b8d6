//! A delivery that two workers have claimed.

use super::again;
use super::rig::{Delivery, Rig, claim_one, record};
use hooks_postgres::Connection;
use hooks_push_worker::store::{AttemptRecord, ClaimedDelivery};

/// A delivery that worker A claimed, and then worker B after the lease of A had ended.
pub struct Contest {
    pub rig: Rig,
    pub connection: Connection,
    /// The claim of worker A, whose lease has ended.
    pub late: ClaimedDelivery,
    /// The claim of worker B, which owns the delivery.
    pub owner: ClaimedDelivery,
}

pub async fn contest() -> Contest {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let late = rig.one_claimed(&connection).await;
    let owner = reclaimed(&rig, &connection).await;
    Contest {
        rig,
        connection,
        late,
        owner,
    }
}

pub async fn reclaimed(rig: &Rig, connection: &Connection) -> ClaimedDelivery {
    rig.advance(61.0).await;
    claim_one(connection).await
}

impl Contest {
    pub async fn row(&self) -> Delivery {
        self.rig.delivery(&self.late.id).await
    }

    /// Records a result and returns whether its claim owned the delivery.
    pub async fn owns(&self, row: AttemptRecord) -> bool {
        record(&self.connection, row).await.owner
    }

    pub async fn numbers(&self) -> Vec<i32> {
        self.rig.numbers(&self.late.id).await
    }
}

pub async fn replay(rig: &Rig, id: &str) {
    let connection = rig.operator().await;
    again::retry(&connection, &id.into()).await;
}
