//! SQL of operators' actions. A test prepares every statement on the migrated schema.

hooks_core::statements! {
    pub(super) INSERT_SUBSCRIPTION = include_str!("store/insert_subscription.sql");
    pub(super) WRITE_SETTINGS = include_str!("store/write_settings.sql");
    pub(super) ROTATE_SECRET = include_str!("store/rotate_secret.sql");
    /// The sealed secrets of one subscription, or of all (null), and how it signs.
    pub(super) SECRETS =
        "select id, secret, previous_secret, signing,
             coalesce(previous_secret_until > clock_timestamp(), false) as previous_holds
         from push_subscriptions
         where ($1::text is null or id = $1) and deleted_at is null
         order by id";
    pub(super) LOCK_CURSOR = include_str!("store/lock_cursor.sql");
    pub(super) SET_STATE = include_str!("store/set_state.sql");
    pub(super) DELETE_SUBSCRIPTION = include_str!("store/delete_subscription.sql");
    pub(super) LIST_SUBSCRIPTIONS = include_str!("store/list_subscriptions.sql");
    /// The subscription, event and state of a delivery.
    pub(super) FIND_DELIVERY =
        "select subscription_id, source, sequence, received_at, state from deliveries where id = $1";
    pub(super) RETRY_DELIVERY = include_str!("store/retry_delivery.sql");
    pub(super) PLAN_RETRY = include_str!("store/plan_retry.sql");
    pub(super) PICK_FAILED = include_str!("store/pick_failed.sql");
    pub(super) RETRY_PICKED = include_str!("store/retry_picked.sql");
    /// Cancels a pending delivery. Requires the lock on the subscription's cursor row.
    pub(super) CANCEL_DELIVERY =
        "update deliveries
         set state = 'cancelled', completed_at = clock_timestamp()
         where id = $1 and state = 'pending'
         returning id";
    pub(super) CANCEL_WHERE = include_str!("store/cancel_where.sql");
    pub(super) REPLAY_EVENT = include_str!("store/replay_event.sql");
    /// When an event was received, if it still exists. [$3, $4) is the day to search.
    pub(super) FIND_EVENT =
        "select received_at from events where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4";
    /// Takes the next number for replays to listeners. The row lock keeps numbers in commit order, so readers that ask for
    /// numbers above the last one miss none.
    pub(super) LOCK_REPLAY_HEAD = "update replay_head set last_number = last_number + 1 returning last_number";
    pub(super) INSERT_REPLAY_REQUEST =
        "insert into replay_requests (number, source, sequence, received_at, requested_by) values ($1, $2, $3, $4, $5)";
    pub(super) SHOW_DELIVERY = include_str!("store/show_delivery.sql");
    /// The time in the provider's signature of an event.
    pub(super) SIGNED_AT =
        "select provider_timestamp from events where source = $1 and sequence = $2 and received_at = $3";
    /// Records an operator's action, in its transaction.
    pub(super) WRITE_AUDIT =
        "insert into audit (actor, action, subject, affected, details) values ($1, $2, $3, $4, $5)";
    /// Appends a test event to hooks.system. Returns its sequence.
    pub(super) ANNOUNCE_TEST = "select append_system_event($1, 'subscription.test', $2, $3) as number";
}
