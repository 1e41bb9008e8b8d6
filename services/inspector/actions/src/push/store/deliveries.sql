-- Deliveries as users see them: those with the ids $1, in that order, each with its last attempt. If no request could
-- be sent since, the reason replaces the result of the last attempt.
select d.id, d.subscription_id, s.name as subscription_name, c.state as subscription_state, d.source, d.sequence,
    d.received_at, d.state, d.attempts, d.cycle_attempts, d.next_attempt_at, d.due_reason, d.claim_expires_at,
    d.claimed_by, d.replayed, d.from_other_source, d.failure, d.created_at, d.completed_at, a.status as last_status,
    coalesce(d.script_cancelled_at = d.completed_at, false) as cancelled_by_script, d.attempts + d.unsent_total as tries,
    coalesce(a.outcome, case when d.unsent_reason is not null then 'not_sent' end) as last_outcome,
    coalesce(a.error, d.unsent_reason) as last_error, a.error_kind as last_error_kind
from unnest($1::text[]) with ordinality as requested (id, ordinal)
join hooks_relay.deliveries d on d.id = requested.id
join hooks_relay.push_subscriptions s on s.id = d.subscription_id
join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id
left join hooks_relay.attempts a on a.delivery_id = d.id and a.number = d.attempts and d.unsent_reason is null
order by requested.ordinal
