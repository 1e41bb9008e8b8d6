//! Retries and cancellations of any number of deliveries (docs/design/delivery.md#bulk-actions).
//! With an `action_id`, these methods send their request until the action is finished.

use super::Inspector;
use anyhow::Result;
use hooks_inspector_api::push::{BulkCancel, BulkCancelResult, BulkRetry, BulkRetryResult};

/// Names the action that a request with `resume` was for, if the inspector doesn't have it.
const UNKNOWN_ACTION: &str = "such action of yours: it never started, or is more than a day old";

impl Inspector {
    pub async fn retry_deliveries(&self, request: &BulkRetry) -> Result<BulkRetryResult> {
        let url = self.url(&["api", "deliveries", "retry"]);
        let about = if request.resume {
            UNKNOWN_ACTION
        } else {
            "deliveries"
        };
        if request.dry_run {
            return self.post_repeatedly(url, request, about).await;
        }
        if request.action_id.is_none() {
            return self.post(url, request, about).await;
        }

        loop {
            let result: BulkRetryResult = self.post_repeatedly(url.clone(), request, about).await?;
            if result.remaining.unwrap_or(0) == 0 {
                return Ok(result);
            }
        }
    }

    pub async fn cancel_deliveries(&self, request: &BulkCancel) -> Result<BulkCancelResult> {
        let url = self.url(&["api", "deliveries", "cancel"]);
        let about = if request.resume {
            UNKNOWN_ACTION.to_owned()
        } else {
            format!("subscription {}", request.subscription)
        };
        if request.dry_run {
            return self.post_repeatedly(url, request, &about).await;
        }
        if request.action_id.is_none() {
            return self.post(url, request, &about).await;
        }

        loop {
            let result: BulkCancelResult =
                self.post_repeatedly(url.clone(), request, &about).await?;
            if result.remaining.unwrap_or(0) == 0 {
                return Ok(result);
            }
        }
    }
}
