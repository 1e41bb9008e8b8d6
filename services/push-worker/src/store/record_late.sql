-- Handles the results that record_owned.sql has left out, because the delivery no longer has their
-- token (invariants "atomic attempts" and "the token decides ownership"). Either the result was
-- already recorded by a commit whose confirmation never arrived, or the attempt is *late*: its
-- claim has ended, usually because another worker took over. A late attempt is stored and raises
-- `attempts`, but changes nothing else. Returns one row for each result, except for deliveries that
-- no longer exist.
--
-- lock_deliveries.sql must run first, in the same transaction. It is a separate statement, so that
-- this statement's snapshot includes what the previous holders of the locks have committed.
with
-- The results to record. `age_ms` is the time since the attempt ended.
result as materialized (
    select *
    from unnest(
        $delivery_ids::text[], $tokens::uuid[], $ages_ms::float8[], $durations_ms::int[],
        $outcomes::text[], $statuses::int[], $errors::text[], $urls::text[], $responses::bytea[],
        $sent::bool[], $signatures::text[], $error_kinds::text[], $error_keys::bigint[]
    ) as reported (
        id, token, age_ms, duration_ms,
        outcome, status, error, url, response,
        sent, signature, error_kind, error_key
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

-- The other results, each with the number that its attempt gets, or 0 if no request was sent.
late as materialized (
    select result.*,
        delivery.erased,
        case
            when result.sent then delivery.attempts + row_number() over (
                partition by result.id, result.sent order by result.age_ms desc, result.token)
            else 0
        end as number
    from result
    join hooks_relay.deliveries delivery on delivery.id = result.id
    where delivery.claim_token is distinct from result.token
        and not exists (select from known where known.id = result.id and known.token = result.token)
),

-- Stores the attempts. An error or a response can quote the event, so if the event was erased, both
-- are left out, and so is `error_key`, which is derived from the response (invariant
-- "erased events stay erased").
new_attempts as (
    insert into hooks_relay.attempts (
        delivery_id, number, claim_token, started_at,
        duration_ms, outcome, status, error,
        url, worker, late, response, signature, error_kind, error_key)
    select id, number, token, clock_timestamp() - (age_ms + duration_ms) * interval '1 millisecond',
        duration_ms, outcome, status, case when not erased then error end,
        url, $worker, true, case when not erased then response end, signature, error_kind,
        case when not erased then error_key end
    from late
    where sent
),

-- Adds the late attempts to `attempts`. This is the only change to a delivery.
counted as (
    update hooks_relay.deliveries delivery
    set attempts = delivery.attempts + gain.attempts
    from (select id, count(*) as attempts from late where sent group by id) gain
    where delivery.id = gain.id
)

select id, token, number::int as number, false as owner, false as again, erased as is_erased,
    false as has_failed
from late
union all
select id, token, number, not known.late as owner, true as again, false as is_erased,
    (select state = 'failed' from hooks_relay.deliveries where id = known.id) is true as has_failed
from known
