-- Records the results of claims that this worker still owns, and updates their deliveries
-- (invariants "atomic attempts" and "the token decides ownership"). Needs no earlier lock on the
-- deliveries. Returns the results that it has recorded.
--
-- Leaves out a result if its delivery no longer has the claim's token, for example because another
-- worker has taken over, or because the result was recorded before. record_late.sql handles those.
with
-- The results to record. `age_ms` is the time since the attempt ended. `wait_ms` and
-- `retry_after_ms` also count from the end of the attempt. The clock is read once for each result,
-- because a report takes the time of a success from either the delivery or its attempt.
result as materialized (
    select *, clock_timestamp() - age_ms * interval '1 millisecond' as ended_at
    from unnest(
        $delivery_ids::text[], $tokens::uuid[], $ages_ms::float8[], $durations_ms::int[],
        $outcomes::text[], $statuses::int[], $errors::text[], $urls::text[], $responses::bytea[],
        $states::text[], $waits_ms::float8[], $due_reasons::text[], $failures::text[],
        $sent::bool[], $signatures::text[], $error_kinds::text[], $retry_afters_ms::float8[],
        $error_keys::bigint[]
    ) as reported (
        id, token, age_ms, duration_ms,
        outcome, status, error, url, response,
        state, wait_ms, due_reason, failure,
        sent, signature, error_kind, retry_after_ms, error_key
    )
    -- A worker that is too old for the database must do nothing.
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
    -- All workers lock deliveries in this order, so that they never deadlock.
    order by id collate "C"
),

-- Ends each claim, and gives the delivery its next state.
owned as (
    update hooks_relay.deliveries delivery
    set attempts = delivery.attempts + result.sent::int,
        cycle_attempts = delivery.cycle_attempts + result.sent::int,
        -- A failure without a request gets no row in `attempts`, so the delivery stores its error.
        unsent = delivery.unsent + (not result.sent)::int,
        unsent_reason = case when not result.sent then result.error end,
        unsent_total = delivery.unsent_total + (not result.sent)::int,
        unsent_history = case
            when result.sent then delivery.unsent_history
            else hooks_relay.with_unsent_failure(
                delivery.unsent_history,
                delivery.attempts + delivery.unsent_total + 1,
                now() - result.age_ms * interval '1 millisecond',
                result.error)
        end,
        state = result.state,
        completed_at = case when result.state <> 'pending' then result.ended_at end,
        next_attempt_at = case
            when result.state = 'pending'
            then result.ended_at + greatest(
                result.wait_ms * interval '1 millisecond',
                -- With `debounce`, a delivery that has replaced failing ones may wait longer.
                case when delivery.key_failures > 0 and delivery.period_ends_at is not null
                then hooks_relay.key_backoff(
                    delivery.subscription_id, delivery.key_failures, result.wait_ms)
                end)
            else delivery.next_attempt_at
        end,
        retry_after_until = statement_timestamp()
            + (result.retry_after_ms - result.age_ms) * interval '1 millisecond',
        due_reason = case
            when result.state = 'pending' then result.due_reason
            else delivery.due_reason
        end,
        failure = result.failure,
        claim_token = null,
        claim_expires_at = null,
        lost_claims = 0
    from result
    -- This is the fence: only the claim's owner may change the delivery. It holds even against a
    -- concurrent claim, because an update checks the newest version of the row.
    where delivery.id = result.id and delivery.claim_token = result.token
    returning delivery.id, delivery.subscription_id, result.token,
        delivery.state = 'failed' as has_failed,
        case when result.sent then delivery.attempts else 0 end as number,
        result.age_ms, result.ended_at, result.duration_ms, result.outcome, result.status,
        result.error, result.url, result.response, result.sent, result.signature, result.error_kind,
        result.error_key
),

-- Stores an attempt for each request that was sent.
new_attempts as (
    insert into hooks_relay.attempts (
        delivery_id, number, claim_token, started_at,
        duration_ms, outcome, status, error, url, worker, late, response, signature, error_kind,
        error_key)
    select id, number, token, ended_at - duration_ms * interval '1 millisecond',
        duration_ms, outcome, status, error, url, $worker, false, response, signature, error_kind,
        error_key
    from owned
    where sent
),

-- `gone_deliveries` lists the deliveries that have got 410 Gone since the subscription's last
-- success, so a success empties the list. When this statement ends, the trigger `after_failure`
-- disables the subscription if the list has five entries.
ended_series as (
    delete from hooks_relay.gone_deliveries
    where subscription_id = any(array(
        select distinct subscription_id from owned where outcome = 'succeeded'
    ))
),
-- Adds the deliveries that got 410 to the list, unless a success in this batch came after them.
new_gone_deliveries as (
    insert into hooks_relay.gone_deliveries (subscription_id, delivery_id)
    select gone.subscription_id, gone.id
    from owned gone
    where gone.outcome = 'gone'
        and not exists (
            select from owned later
            where later.subscription_id = gone.subscription_id
                and later.outcome = 'succeeded'
                and later.age_ms <= gone.age_ms
        )
    on conflict do nothing
)

select id, token, number, true as owner, false as again, false as is_erased, has_failed from owned
