-- Updates the health of receivers after a batch of tries. lock_cursors.sql must run before, in the same transaction.
-- A 2xx resets everything. Timeouts and refused connections are strikes. Any other response resets the strikes, unless
-- the circuit is open. From $5 strikes on, the circuit is open: the next attempt waits $6 seconds, and every further
-- strike doubles this time up to $7. Returns the subscriptions that have `recovered` after failing for five minutes (as in
-- `incident_changes`), and the active ones that have only failed for $8 seconds.
--
-- $1 subscriptions. $2 whether any attempt succeeded. $3 strikes since the last response. $4 whether the receiver
-- responded with an error status since the last success. $9 whether the last try failed, $10 its status, $11 its error.
with said as (
    select *
    from unnest($1::text[], $2::bool[], $3::int[], $4::bool[], $9::bool[], $10::int[], $11::text[])
        as a(subscription_id, succeeded, strikes, answered, failed, status, error)
),
judged as (
    select s.subscription_id, s.succeeded, s.failed, s.status, s.error,
        case when s.succeeded or s.answered and c.strikes < $5 then s.strikes else c.strikes + s.strikes end as strikes,
        s.succeeded and c.failing_since <= clock_timestamp() - interval '5 minutes' as recovered,
        c.state = 'active' and not s.succeeded
            and c.failing_since < clock_timestamp() - $8::float8 * interval '1 second' as too_long
    from said s
    join subscription_cursors c on c.subscription_id = s.subscription_id
),
updated as (
    update subscription_cursors c
    set strikes = j.strikes, proven = not j.failed,
        failing_since = case when j.failed then coalesce(case when not j.succeeded then c.failing_since end, clock_timestamp()) end,
        last_failure_at = case when j.failed then clock_timestamp() end, last_status = j.status, last_error = j.error,
        recovered_at = case when j.succeeded then statement_timestamp() else c.recovered_at end,
        probe_at = case when j.strikes >= $5 then clock_timestamp()
            + least($7::float8, $6::float8 * power(2, least(j.strikes - $5, 20))) * interval '1 second' end
    from judged j
    where c.subscription_id = j.subscription_id
    returning c.subscription_id, j.recovered, j.too_long
)
select subscription_id, recovered is true as recovered from updated where recovered or too_long
