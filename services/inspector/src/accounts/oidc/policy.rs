//! Copies the *policy*, which is the settings `required` and `recheck_after` of `inspector.oidc`,
//! to the database, so that they also apply to the tokens that ingest and subscribe accept.

use crate::accounts::store;
use crate::config::LiveConfig;
use hooks_postgres::{Pool, StoreError};
use std::time::Duration;
use tokio::sync::Mutex;

/// How often the policy is stored again. This limits how long outdated settings stay in force after
/// the inspector that wrote them has stopped.
const RESTORE_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug, PartialEq)]
struct OidcPolicy {
    required_issuer: Option<String>,
    recheck_after: Option<Duration>,
}

impl OidcPolicy {
    fn current(config: &LiveConfig) -> Self {
        let config = config.read();
        let oidc = config.inspector.oidc.as_ref();

        Self {
            required_issuer: oidc
                .filter(|oidc| oidc.required)
                .map(|oidc| oidc.issuer.clone()),
            recheck_after: oidc.map(|oidc| oidc.recheck_after),
        }
    }
}

/// The single sign-on policy that this process has last written to the database.
#[derive(Debug, Default)]
pub struct StoredPolicy(Mutex<Option<OidcPolicy>>);

impl StoredPolicy {
    /// Stores the policy if it has changed, or if this process has not stored one yet.
    pub async fn update(&self, config: &LiveConfig, pool: &Pool) -> Result<(), StoreError> {
        if *self.0.lock().await == Some(OidcPolicy::current(config)) {
            return Ok(());
        }
        self.store(config, pool).await
    }

    /// Stores the policy at intervals, and never returns.
    ///
    /// This undoes what an inspector with an outdated hooks.yaml has stored, such as during a
    /// rollout.
    pub async fn restore_periodically(&self, config: &LiveConfig, pool: &Pool) {
        loop {
            tokio::time::sleep(RESTORE_EVERY).await;
            if let Err(error) = self.store(config, pool).await {
                log::debug!("storing the settings of single sign-on failed, will retry: {error}");
            }
        }
    }

    async fn store(&self, config: &LiveConfig, pool: &Pool) -> Result<(), StoreError> {
        let db = pool.get().await?;
        let mut stored = self.0.lock().await;

        let policy = OidcPolicy::current(config);
        store::oidc::set_policy(&db, policy.required_issuer.as_deref(), policy.recheck_after)
            .await?;
        *stored = Some(policy);
        Ok(())
    }
}
