//! Subscriptions and their deliveries.

use super::Inspector;
use crate::client::Pages;
use crate::client::request::NoParameters;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::{hooksctl, printable, with_commands};
use anyhow::Result;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::{
    ApplyRequest, ApplyResult, ApplyStep, CreateSubscriptionRequest, Delivery, DeliveryDetail,
    DeliveryQuery, Finding, Findings, PauseRequest, RotateSecretRequest, ScriptPreview,
    ScriptPreviewRequest, SettingsChange, Subscription, SubscriptionQuery, SubscriptionStatus,
    SubscriptionWithSecret, TestResult, Undelivered, UpdateSubscriptionQuery, UpdatedSubscription,
};
use reqwest::Method;
use url::Url;

impl Inspector {
    /// All subscriptions, or only those of `source`.
    pub async fn subscriptions(&self, source: Option<&str>) -> Result<Vec<Subscription>> {
        self.find_subscriptions(SubscriptionQuery {
            source: source.map(str::to_owned),
            name: None,
        })
        .await
    }

    async fn find_subscriptions(&self, query: SubscriptionQuery) -> Result<Vec<Subscription>> {
        self.pages(&["api", "subscriptions"], &query, "subscriptions")?
            .all()
            .await
    }

    pub async fn subscription_named(&self, name: &str) -> Result<Option<Subscription>> {
        let query = SubscriptionQuery {
            source: None,
            name: Some(name.to_owned()),
        };
        let found = self.find_subscriptions(query).await?;
        Ok(found.into_iter().find(|one| one.settings.name == name))
    }

    /// The id of the subscription with this name. If `name` is already an id, it is returned as is.
    pub async fn subscription_id(&self, name: &str) -> Result<SubscriptionId> {
        if name.starts_with("sub_") {
            return Ok(name.into());
        }
        if name.is_empty() {
            return Err(
                CommandError::usage("name a subscription: by its id (sub_…) or its name").into(),
            );
        }

        if let Some(subscription) = self.subscription_named(name).await? {
            return Ok(subscription.id);
        }

        let text = format!("there is no subscription `{}`", printable(name));
        let message = with_commands(&text, &[("list them", &hooksctl!("subscriptions list"))]);
        Err(CommandError::not_found(message).into())
    }

    pub async fn subscription(&self, id: &SubscriptionId) -> Result<Subscription> {
        let url = self.subscription_url(id, &[]);
        self.get(url, &about(id)).await
    }

    pub async fn subscription_status(&self, id: &SubscriptionId) -> Result<SubscriptionStatus> {
        let url = self.subscription_url(id, &["status"]);
        self.get(url, &about(id)).await
    }

    /// What the subscription would never deliver if it were deleted now.
    pub async fn undelivered(&self, id: &SubscriptionId) -> Result<Undelivered> {
        let url = self.subscription_url(id, &["undelivered"]);
        self.get(url, &about(id)).await
    }

    /// What the subscription's failing events have in common. If the request fails, the list is
    /// empty, because findings are only extra information.
    pub async fn findings(&self, id: &SubscriptionId) -> Vec<Finding> {
        let url = self.subscription_url(id, &["findings"]);
        let findings: Result<Findings> = self.get(url, &about(id)).await;
        findings.map(|findings| findings.items).unwrap_or_default()
    }

    pub async fn create_subscription(
        &self,
        request: &CreateSubscriptionRequest,
    ) -> Result<SubscriptionWithSecret> {
        let url = self.url(&["api", "subscriptions"]);
        self.post_once(url, request, "subscriptions").await
    }

    pub async fn update_subscription(
        &self,
        id: &SubscriptionId,
        change: &SettingsChange,
        accept_loss: bool,
    ) -> Result<UpdatedSubscription> {
        let query = UpdateSubscriptionQuery {
            dry_run: false,
            accept_loss,
        };
        let url = self.query_url(&["api", "subscriptions", id.as_str()], &query)?;
        self.patch(url, change, &about(id)).await
    }

    /// Returns which settings and secrets a change would alter, without saving it.
    pub async fn plan_update(
        &self,
        id: &SubscriptionId,
        change: &SettingsChange,
    ) -> Result<UpdatedSubscription> {
        let query = UpdateSubscriptionQuery {
            dry_run: true,
            accept_loss: false,
        };
        let url = self.query_url(&["api", "subscriptions", id.as_str()], &query)?;
        self.patch(url, change, &about(id)).await
    }

    /// Checks changes to subscriptions, and makes none of them.
    pub async fn check_steps(&self, steps: Vec<ApplyStep>) -> Result<ApplyResult> {
        let request = ApplyRequest {
            steps,
            dry_run: true,
        };
        let url = self.url(&["api", "subscriptions", "apply"]);
        self.post(url, &request, "route for `subscriptions apply`")
            .await
    }

    /// Makes all of these changes, or none.
    pub async fn apply_steps(&self, steps: Vec<ApplyStep>) -> Result<ApplyResult> {
        let request = ApplyRequest {
            steps,
            dry_run: false,
        };
        let url = self.url(&["api", "subscriptions", "apply"]);

        match self.post_once(url, &request, "subscription").await {
            Err(error) if error.is_exit(Exit::Unreachable) => {
                Err(error.context("either all changes are made or none, and --dry-run shows which"))
            }
            result => result,
        }
    }

    pub async fn preview_script(
        &self,
        id: &SubscriptionId,
        request: &ScriptPreviewRequest,
    ) -> Result<ScriptPreview> {
        let url = self.subscription_url(id, &["preview"]);
        self.post(url, request, &about(id)).await
    }

    pub async fn delete_subscription(&self, id: &SubscriptionId) -> Result<()> {
        let url = self.subscription_url(id, &[]);
        self.delete(url, &about(id)).await
    }

    pub async fn pause_subscription(
        &self,
        id: &SubscriptionId,
        request: &PauseRequest,
    ) -> Result<()> {
        let url = self.subscription_url(id, &["pause"]);
        self.post_expecting_no_content(url, request, &about(id))
            .await
    }

    pub async fn resume_subscription(&self, id: &SubscriptionId) -> Result<()> {
        let url = self.subscription_url(id, &["resume"]);
        self.post_expecting_no_content(url, &NoParameters {}, &about(id))
            .await
    }

    pub async fn rotate_secret(
        &self,
        id: &SubscriptionId,
        request: &RotateSecretRequest,
    ) -> Result<SubscriptionWithSecret> {
        let url = self.subscription_url(id, &["rotate-secret"]);
        self.post_once(url, request, &about(id)).await
    }

    /// Starts a test, and returns its id: the last segment of the response's `Location`.
    pub async fn start_test(&self, id: &SubscriptionId) -> Result<String> {
        let request = self.api_request(Method::POST, self.subscription_url(id, &["test"]))?;
        let response = self
            .send(request.json(&NoParameters {}), &about(id))
            .await?;

        let location = response
            .headers()
            .get(reqwest::header::LOCATION)
            .and_then(|value| value.to_str().ok());
        match location.and_then(|path| path.rsplit('/').next()) {
            Some(test_id) if !test_id.is_empty() => Ok(test_id.to_owned()),
            _ => Err(self.unexpected_response("it has no Location")),
        }
    }

    pub async fn test(&self, id: &SubscriptionId, test_id: &str) -> Result<TestResult> {
        let url = self.subscription_url(id, &["tests", test_id]);
        self.get(url, "test").await
    }

    fn subscription_url(&self, id: &SubscriptionId, subpath: &[&str]) -> Url {
        self.url(&[&["api", "subscriptions", id.as_str()], subpath].concat())
    }

    /// Lists deliveries, newest first.
    pub fn deliveries(&self, query: &DeliveryQuery) -> Result<Pages<'_, Delivery>> {
        self.pages(&["api", "deliveries"], query, "deliveries")
    }

    pub async fn delivery(&self, id: &DeliveryId) -> Result<DeliveryDetail> {
        let url = self.url(&["api", "deliveries", id.as_str()]);
        self.get(url, &format!("delivery {id}")).await
    }

    pub async fn cancel_delivery(&self, id: &DeliveryId) -> Result<()> {
        let url = self.url(&["api", "deliveries", id.as_str(), "cancel"]);
        self.post_expecting_no_content(url, &NoParameters {}, &format!("delivery {id}"))
            .await
    }
}

/// Names a subscription in error messages.
fn about(id: &SubscriptionId) -> String {
    format!("subscription {id}")
}
