-- Records the results that record_owned.sql has left out (invariants "atomic attempts" and
-- "only the owner changes state"). The owner of a delivery is the worker whose token the row has.
-- An attempt with another token is recorded as late, and only increases `attempts`. Returns one row
-- per result, except for deliveries that no longer exist.
--
-- lock_deliveries.sql must run before, in the same transaction. It is a separate statement, because
-- the snapshot of this one must include the commits of those who had the locks before.
with
-- The results to record. Both `age_ms` and the retry's `wait_ms` count from the end of the try.
result as materialized (
    select *
    from unnest(
        $delivery_ids::text[], $tokens::uuid[], $ages_ms::float8[], $durations_ms::int[],
        $outcomes::text[], $statuses::int[], $errors::text[], $urls::text[], $responses::bytea[],
        $states::text[], $waits_ms::float8[], $due_reasons::text[], $failures::text[],
        $sent::bool[], $signatures::text[], $error_kinds::text[]
    ) as reported (
        id, token, age_ms, duration_ms,
        outcome, status, error, url, response,
        state, wait_ms, due_reason, failure,
        sent, signature, error_kind
    )
    -- A worker that is too old for the database must do nothing.
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
),

-- The attempts that an earlier, interrupted commit has recorded already.
known as materialized (
    select result.id, result.token, attempt.number, attempt.late
    from result
    join hooks_relay.attempts attempt
        on attempt.delivery_id = result.id and attempt.claim_token = result.token
),

-- The other results, each with the number of its attempt. It is 0 if no request was sent.
numbered as materialized (
    select result.*,
        clock_timestamp() - result.age_ms * interval '1 millisecond' as ended_at,
        delivery.erased,
        delivery.claim_token is not null and delivery.claim_token = result.token as owner,
        case
            when result.sent then delivery.attempts + row_number() over (
                partition by result.id, result.sent order by result.age_ms desc, result.token)
            else 0
        end as number
    from result
    join hooks_relay.deliveries delivery on delivery.id = result.id
    where not exists (select from known where known.id = result.id and known.token = result.token)
),

-- Stores the attempts. Error and response can quote the event, so an erased one gets neither
-- (invariant "erased events stay erased").
new_attempts as (
    insert into hooks_relay.attempts (
        delivery_id, number, claim_token, started_at, duration_ms, outcome, status, error, url,
        worker, late, response, signature, error_kind)
    select numbered.id, numbered.number, numbered.token,
        numbered.ended_at - numbered.duration_ms * interval '1 millisecond',
        numbered.duration_ms, numbered.outcome, numbered.status,
        case when not numbered.erased then numbered.error end,
        numbered.url, $worker, not numbered.owner,
        case when not numbered.erased then numbered.response end,
        numbered.signature, numbered.error_kind
    from numbered
    where numbered.sent
),

-- How many attempts each delivery has gained.
gain as (
    select id, count(*) filter (where sent) as attempts from numbered group by id
),

-- Adds them to the deliveries. Only the owner's result, `owned`, changes any other column.
updated_deliveries as (
    update hooks_relay.deliveries delivery
    set attempts = delivery.attempts + gain.attempts,
        cycle_attempts = delivery.cycle_attempts + coalesce(owned.sent, false)::int,
        unsent = delivery.unsent + coalesce(not owned.sent, false)::int,
        unsent_reason = case
            when owned.id is null then delivery.unsent_reason
            when not owned.sent then owned.error
        end,
        unsent_total = delivery.unsent_total + coalesce(not owned.sent, false)::int,
        unsent_history = case
            when owned.sent is not false then delivery.unsent_history
            else hooks_relay.with_unsent_try(
                delivery.unsent_history,
                delivery.attempts + delivery.unsent_total + 1,
                now() - owned.age_ms * interval '1 millisecond',
                owned.error)
        end,
        state = coalesce(owned.state, delivery.state),
        completed_at = case
            when owned.id is null then delivery.completed_at
            when owned.state <> 'pending' then owned.ended_at
        end,
        next_attempt_at = case
            when owned.state = 'pending'
            then owned.ended_at + owned.wait_ms * interval '1 millisecond'
            else delivery.next_attempt_at
        end,
        due_reason = case
            when owned.state = 'pending' then owned.due_reason
            else delivery.due_reason
        end,
        failure = case when owned.id is null then delivery.failure else owned.failure end,
        claim_token = case when owned.id is null then delivery.claim_token end,
        claim_expires_at = case when owned.id is null then delivery.claim_expires_at end,
        lost_claims = case when owned.id is null then delivery.lost_claims else 0 end
    from gain
    left join numbered owned on owned.id = gain.id and owned.owner
    where delivery.id = gain.id
)

select id, token, number::int as number, owner, false as again, erased as is_erased,
    owner and state = 'failed' as has_failed
from numbered
union all
select id, token, number, not late, true, false,
    (select state = 'failed' from hooks_relay.deliveries where id = known.id) is true
from known
