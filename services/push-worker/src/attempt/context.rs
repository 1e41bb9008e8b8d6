//! What probes and test requests share. They have no claim, so each prepares its own subscription.

use crate::attempt::config::LiveConfig;
use crate::attempt::network::Network;
use crate::attempt::script::Scripts;
use crate::attempt::subscription::PreparedSubscription;
use crate::store::StoredSubscription;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::sources::LiveSources;
use hooks_postgres::Pool;

/// What a request without a claim needs.
#[derive(Debug)]
pub struct RequestContext {
    pub network: Network,
    pub scripts: Scripts,
    pub pool: Pool,
    pub config: LiveConfig,
    pub keyring: Keyring,
    pub sources: LiveSources,
}

impl RequestContext {
    /// Prepares a subscription with the newest sources and configuration.
    pub fn prepare(&self, subscription: &StoredSubscription) -> PreparedSubscription {
        let sources = self.sources.current();
        PreparedSubscription::new(subscription, &self.keyring, &sources, self.config.current())
    }
}
