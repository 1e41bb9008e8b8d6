-- The views through which push-workers read subscriptions and deliveries, and the functions that
-- react to edited subscriptions, failed deliveries and duplicates. services/push-worker/README.md
-- states the invariants. A subscription's *cursor row* is its status in `subscription_cursors`.

-- Subscriptions -----------------------------------------------------------------------------------

-- Formats an interval like a duration in the settings, such as `1500ms`. `to_jsonb` won't do,
-- because its format depends on `IntervalStyle`.
create or replace function hooks_relay.duration_text(duration interval)
    returns text
    language sql stable
    return (extract(epoch from duration) * 1000)::bigint::text || 'ms';

-- Whether the deliveries of a subscription with these settings have ordering keys. With `debounce`
-- but no `ordering_key`, all deliveries share one key.
create or replace function hooks_relay.has_keys(ordering_key text[], debounce interval)
    returns bool
    language sql immutable
    return ordering_key is not null or debounce is not null;

-- The secrets that a subscription still signs with after rotations, the newest first, and until
-- when. Always returns one row.
create or replace function hooks_relay.previous_secrets(subscription hooks_relay.subscriptions)
    returns table (secrets bytea[], valid_until timestamptz[])
    language sql stable as $$
    select
        coalesce(array_agg(previous.secret order by previous.place), '{}'),
        coalesce(array_agg(ends_at order by previous.place), '{}')
    from unnest(
            array_prepend(subscription.previous_secret, subscription.older_secrets),
            array_prepend(subscription.previous_secret_until, subscription.older_secrets_until)
        ) with ordinality as previous (secret, until, place),
        least(previous.until, subscription.previous_secret_until) as ends_at
    where subscription.previous_secret_until > statement_timestamp()
        and ends_at > statement_timestamp()
$$;

-- Whatever removes a subscription's previous secret also removes the secrets before it.
create or replace function hooks_relay.remove_older_secrets() returns trigger language plpgsql as $$
begin
    new.older_secrets := '{}';
    new.older_secrets_until := '{}';
    return new;
end
$$;

create or replace trigger remove_older_secrets
before update of previous_secret on hooks_relay.subscriptions
for each row when (new.previous_secret is null)
execute function hooks_relay.remove_older_secrets();

-- How many of these times are still to come. PostgreSQL starts a function only when it is called,
-- but a subquery whenever its statement runs.
create or replace function hooks_relay.count_future_times(times timestamptz[])
    returns int
    language plpgsql stable as $$
begin
    return count(*) from unnest(times) as at where at > statement_timestamp();
end
$$;

-- The settings that every claim reads. `version` changes whenever any setting or secret does, so
-- that workers can cache what they have read and decrypted.
create or replace view hooks_relay.claim_settings as
select
    subscription.id, subscription.source,
    concat_ws(
        ' ',
        subscription.xmin,
        coalesce(source_row.xmin, '0'),
        coalesce(secrets.xmin, '0'),
        -- Previous secrets end without a change to any row.
        subscription.previous_secret_until > statement_timestamp(),
        case
            when subscription.older_secrets_until <> '{}'
            then hooks_relay.count_future_times(subscription.older_secrets_until)
        end,
        rotation.is_pending
    ) as version,
    subscription.max_in_flight, subscription.rate, subscription.ordered,
    hooks_relay.has_keys(subscription.ordering_key, subscription.debounce) as has_key,
    subscription.debounce is not null as is_debounced,
    'transform' = any(subscription.encrypted_names) as has_script,
    rotation.is_pending as is_rotation_pending
from hooks_relay.subscriptions subscription
left join hooks_relay.sources source_row on source_row.name = subscription.source
left join hooks_relay.source_secrets secrets on secrets.source = subscription.source
-- After a source's secret is rotated, workers get no secrets for renewing signatures until ingest
-- has stored the new one in `for_renewal` (the workers' copy), and so they wait. In case no ingest
-- is running, they get the old secrets again after 30 seconds, well before they stop waiting
-- (`HAND_OVER` in the worker, a minute after `updated_at`).
cross join lateral (
    select coalesce(
        secrets.rotated_at
            > greatest(secrets.configured_at, statement_timestamp() - interval '30 seconds'),
        false
    ) as is_pending
) rotation;

-- What a worker needs to send a subscription's requests.
create or replace view hooks_relay.subscription_settings as
select
    subscription.id, subscription.source,
    to_jsonb(subscription)
        - '{secret, previous_secret, older_secrets, encrypted_settings, filter}'::text[]
        || jsonb_build_object('debounce', hooks_relay.duration_text(subscription.debounce))
        || jsonb_build_object('timeout', hooks_relay.duration_text(subscription.timeout))
        as settings,
    subscription.secret,
    -- For workers that know only one previous secret: the oldest, which a receiver has longest.
    (
        select previous.secrets[cardinality(previous.secrets)]
        from hooks_relay.previous_secrets(subscription) previous
    ) as previous_secret,
    coalesce(source_row.credentials, '{}') as credentials,
    coalesce(source_row.scheme_headers, '{}') as scheme_headers,
    coalesce(source_row.renew_after, '{}') as renew_after,
    case when not claim.is_rotation_pending then secrets.for_renewal end as for_renewal,
    case when secrets.for_renewal is not null then secrets.configured_at end as configured_at,
    greatest(subscription.updated_at, secrets.rotated_at) as updated_at,
    statement_timestamp() as read_at,
    claim.version,
    subscription.max_in_flight, subscription.ordered, subscription.rate,
    subscription.encrypted_settings, subscription.encrypted_names, source_row.secrets_revoked_at,
    -- A rotation with an overlap always leaves a second secret, which stays in the list after it
    -- has expired.
    coalesce(cardinality(secrets.signing) = 1, false) as has_first_secret,
    claim.has_key, claim.is_debounced,
    (
        select previous.secrets from hooks_relay.previous_secrets(subscription) previous
    ) as previous_secrets
from hooks_relay.subscriptions subscription
cross join lateral (
    select * from hooks_relay.claim_settings where id = subscription.id offset 0
) claim
left join hooks_relay.sources source_row on source_row.name = subscription.source
left join hooks_relay.source_secrets secrets on secrets.source = subscription.source;

-- The subscriptions that renew their provider's signatures, and whether ingest has stored the
-- secrets that this needs.
create or replace view hooks_relay.renewing_subscriptions as
select subscription.id, subscription.source, secrets.for_renewal is not null as has_secrets
from hooks_relay.subscriptions subscription
join hooks_relay.sources source_row
    on source_row.name = subscription.source and source_row.renew_after <> '{}'
left join hooks_relay.source_secrets secrets on secrets.source = subscription.source
where subscription.renew_signatures and subscription.signing = 'hooks'
    and subscription.deleted_at is null;

-- How much of its retry schedule a delivery has used up in the current cycle. A failure that sends
-- no request counts like an attempt, so that a broken script is not run forever.
--
-- The body is a string, because PostgreSQL 17.12 refuses to add a column with a default to a table
-- whose row type is the argument of a function that is written with `return`.
create or replace function hooks_relay.retry_budget_used(delivery hooks_relay.deliveries)
    returns int
    language sql immutable
    as 'select delivery.cycle_attempts + delivery.unsent';

-- Whether a pending delivery with these times is only waiting for its `debounce` period to end.
-- Such a wait does not count as a retry.
create or replace function hooks_relay.waits_for_period(
    next_attempt_at timestamptz, period_ends_at timestamptz
)
    returns bool
    language sql stable
    return (next_attempt_at = period_ends_at and period_ends_at > now()) is true;

-- Deliveries with the reason why they have failed or are being retried.
--
-- `cause` is an HTTP status or a kind of error. It is null for all other deliveries, and for
-- replays from another source, which a subscription's pages do not list. If `cause` is a status,
-- `error_key` comes from the same attempt.
--
-- Each of the two columns has its own subquery, which runs only if a statement reads the column.
-- One join could serve both, but PostgreSQL might then join every row before it sorts and limits
-- them.
create or replace view hooks_relay.deliveries_with_cause as
select
    delivery.id, delivery.subscription_id, delivery.source, delivery.sequence, delivery.received_at,
    delivery.state, delivery.next_attempt_at, delivery.claim_expires_at, delivery.from_other_source,
    delivery.matched_filter_id,
    case
        when not failing.has_cause then null
        when delivery.failure in ('expired', 'lost_claims') then delivery.failure
        when delivery.unsent_reason is not null then 'not_sent'
        else (
            select coalesce(attempt.status::text, attempt.error_kind, attempt.outcome)
            from hooks_relay.attempts attempt
            where attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
        )
    end as cause,
    delivery.period_ends_at, delivery.key_hash,
    hooks_relay.retry_budget_used(delivery) > 0 as is_tried_in_cycle,
    case
        when not failing.has_cause then null
        when delivery.failure in ('expired', 'lost_claims') then null
        when delivery.unsent_reason is not null then null
        else (
            select attempt.error_key
            from hooks_relay.attempts attempt
            where attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
                and attempt.status is not null
        )
    end as error_key
from hooks_relay.deliveries delivery
cross join lateral (
    select not delivery.from_other_source
        and (
            delivery.state = 'failed'
            or delivery.state in ('pending', 'processing')
                and hooks_relay.retry_budget_used(delivery) > 0
        )
) failing (has_cause);

-- The subscriptions with open deliveries, and when their first delivery is due. Reads one index
-- entry per subscription. `due` is null if all its deliveries are waiting for a claim to advance
-- their ordering keys (invariant "one request per key").
create or replace view hooks_relay.next_due_deliveries as
-- Skips through the index from each subscription to the next.
with recursive first_due (subscription_id, due) as (
    (
        select
            delivery.subscription_id,
            coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
        from hooks_relay.deliveries delivery
        where delivery.state in ('pending', 'processing')
        order by 1, 2
        limit 1
    )
    union all
    select successor.*
    from first_due previous
    cross join lateral (
        select
            delivery.subscription_id,
            coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
        from hooks_relay.deliveries delivery
        where delivery.state in ('pending', 'processing')
            and delivery.subscription_id > previous.subscription_id
        order by 1, 2
        limit 1
    ) successor
)
select subscription_id, due
from first_due;

-- The open delivery of a subscription's oldest event. It reads only the deliveries in flight and
-- the oldest pending delivery.
create or replace function hooks_relay.oldest_open_delivery(subscription text)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = subscription and delivery.state = 'pending'
        order by delivery.received_at, delivery.sequence
        limit 1
    )
    union all
    (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = subscription and delivery.state = 'processing'
        order by delivery.claim_expires_at
    )
    order by received_at, sequence
    limit 1
$$;

-- For reports: roughly how many deliveries of a subscription may start now. Claims don't use this.
-- Their exact rules are in the worker's `claim/plan/`.
create or replace view hooks_relay.subscription_capacity as
select
    cursor_row.subscription_id, cursor_row.source, subscription.ordered,
    claims.in_flight, send_window.size as window_size,
    case
        when greatest(cursor_row.backoff_until, cursor_row.held_until) > statement_timestamp()
            then 0
        else greatest(0, floor(least(
            send_window.size - claims.in_flight,
            case when subscription.rate is not null then greatest(subscription.rate, 1) end,
            cursor_row.rate_left
                + subscription.rate * abs(extract(epoch from now() - cursor_row.rate_at))
        )))::int
    end as capacity
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.subscriptions subscription on subscription.id = cursor_row.subscription_id
cross join lateral (
    select
        case
            when subscription.ordered then 1
            else least(subscription.max_in_flight, cursor_row.window_size)
        end as size
) send_window
cross join lateral (
    select count(*)::int as in_flight
    from (
        select from hooks_relay.deliveries delivery
        where delivery.subscription_id = cursor_row.subscription_id
            and delivery.state = 'processing'
            and delivery.claim_expires_at > statement_timestamp()
        -- This makes PostgreSQL use the index, even in a plan that was made for an empty table.
        order by delivery.claim_expires_at
    ) leased
) claims;

-- Makes workers notice a changed filter or ordering key. The caller has locked the cursor row, so
-- no worker is moving the cursor.
create or replace function hooks_relay.change_filter()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.subscription_cursors
    set
        filter_id = case
            when new.filter is not null or hooks_relay.has_keys(new.ordering_key, new.debounce)
                then gen_random_uuid()
        end,
        caught_up_at = null,
        unmatched = 0
    where subscription_id = new.id;
    return null;
end
$$;
revoke execute on function hooks_relay.change_filter from public;

create or replace trigger change_filter
after update of filter, ordering_key, debounce on hooks_relay.subscriptions
for each row
when (
    old.filter is distinct from new.filter
    or old.ordering_key is distinct from new.ordering_key
    or (old.debounce is null) <> (new.debounce is null)
) execute function hooks_relay.change_filter();

-- Cancels a delivery instead of retrying it, if a new filter has excluded its event while it was
-- being sent. The inspector marks it with the nil UUID, which lasts only until that claim ends.
create or replace function hooks_relay.cancel_excluded() returns trigger language plpgsql as $$
begin
    new.matched_filter_id := null;
    if new.state = 'pending' then
        new.state := 'cancelled';
        new.completed_at := clock_timestamp();
    end if;
    return new;
end
$$;

create or replace trigger cancel_excluded
before update of state on hooks_relay.deliveries
for each row
when (old.matched_filter_id = '00000000-0000-0000-0000-000000000000' and new.state <> 'processing')
execute function hooks_relay.cancel_excluded();

-- Deletes the credentials of a deleted subscription, and rejects a new URL that would get the old
-- URL's credentials without a check. The inspector checks them and encrypts them again with every
-- edit, so an unchanged ciphertext shows that the edit has bypassed the inspector.
create or replace function hooks_relay.guard_encrypted_settings()
    returns trigger
    language plpgsql as $$
begin
    if new.deleted_at is not null then
        new.encrypted_settings := null;
        new.encrypted_names := '{}';
    elsif new.url <> old.url and new.encrypted_settings = old.encrypted_settings then
        raise 'subscription % has encrypted settings; change its URL through the inspector', new.id;
    end if;

    return new;
end
$$;

create or replace trigger guard_encrypted_settings
before update of url, deleted_at on hooks_relay.subscriptions
for each row when (old.encrypted_settings is not null)
execute function hooks_relay.guard_encrypted_settings();

-- Failed deliveries -------------------------------------------------------------------------------

-- Adds an unsent failure to a delivery's `unsent_history`, and keeps the newest 20.
create or replace function hooks_relay.with_unsent_failure(
    history jsonb, number int, at timestamptz, reason text
) returns jsonb
    language sql stable
    return (coalesce(history, '[]') - (-20)) || jsonb_build_object(
        'number', number, 'at', at, 'reason', coalesce(reason, 'unknown reason')
    );

-- Disables a subscription and stores the reason. The caller has locked the cursor row.
create or replace function hooks_relay.disable_subscription(id text, reason text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    disabled hooks_relay.subscription_cursors;
begin
    update hooks_relay.subscription_cursors
    set
        state = 'disabled',
        state_reason = reason,
        state_by = 'push-worker',
        state_at = clock_timestamp()
    where subscription_id = id and state in ('active', 'paused')
    returning * into disabled;

    if found and disabled.source <> 'hooks.system' then
        perform hooks_relay.count_notice(
            id,
            'subscription.disabled',
            jsonb_build_object('source', disabled.source, 'reason', reason),
            1
        );
    end if;
end
$$;
revoke execute on function hooks_relay.disable_subscription from public;

-- Called when a subscription has given up on an event. Disables the subscription if it delivers in
-- order and has `on_failure: stop`.
create or replace function hooks_relay.stop_ordered_subscription(id text)
    returns void
    language sql as $$
    select hooks_relay.disable_subscription(
        subscription.id, 'a delivery failed and order must be kept'
    )
    from hooks_relay.subscriptions subscription
    where subscription.id = $1
        and (
            subscription.ordered
            or hooks_relay.has_keys(subscription.ordering_key, subscription.debounce)
        )
        and subscription.on_failure = 'stop'
$$;

-- Runs in every transaction that gives up on a delivery. Counts the failure for an alert, and
-- disables the subscription if its receiver is gone, or if its order must be kept. A late attempt
-- changes no state, so it never fires this trigger.
--
-- A receiver counts as gone only when five events in a row have got 410. A single 410 proves
-- little, because a handler may just pass on the 410 that another API gave it for a deleted object.
create or replace function hooks_relay.after_failure()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    -- A pending delivery fails only when its backlog expires, which has its own alert. A failed
    -- delivery of an alert is not counted either, because the alert about it would fail in the same
    -- way.
    if old.state = 'processing' and new.source <> 'hooks.system' then
        perform hooks_relay.count_notice(
            new.subscription_id,
            'delivery.failed',
            jsonb_build_object(
                'delivery_id', new.id,
                'source', new.source,
                'sequence', new.sequence,
                'reason', new.failure
            ),
            1
        );
    end if;

    if new.failure = 'gone' and (
        select count(*) >= 5
        from hooks_relay.gone_deliveries
        where subscription_id = new.subscription_id
    ) then
        perform hooks_relay.disable_subscription(new.subscription_id, 'gone');
    end if;
    perform hooks_relay.stop_ordered_subscription(new.subscription_id);

    -- Forget the 410s of a disabled subscription, so that it counts from zero when it is resumed.
    delete from hooks_relay.gone_deliveries gone
    using hooks_relay.subscription_cursors cursor_row
    where gone.subscription_id = new.subscription_id
        and cursor_row.subscription_id = new.subscription_id
        and cursor_row.state = 'disabled';

    return null;
end
$$;
revoke execute on function hooks_relay.after_failure from public;

create or replace trigger after_failure
after update of state on hooks_relay.deliveries
for each row when (new.state = 'failed' and old.state <> 'failed')
execute function hooks_relay.after_failure();

-- The subscriptions that can have deliveries of a source's events: the source's own subscriptions,
-- and any others to which one of its events was replayed.
create or replace function hooks_relay.subscriptions_reached_by(source_name text)
    returns table (subscription_id text)
    language sql stable as $$
    select cursor_row.subscription_id
    from hooks_relay.subscription_cursors cursor_row
    where cursor_row.source = source_name
    union
    select delivery.subscription_id
    from hooks_relay.deliveries delivery
    where delivery.source = source_name and delivery.from_other_source
$$;

-- The unfinished deliveries of a source's events that arrived in [low, high), for retention. Each
-- state has its own index, so deliveries of other sources and pending ones of other times add no
-- cost.
create or replace function hooks_relay.open_deliveries(
    source_name text, low timestamptz, high timestamptz
) returns table (subscription_id text, sequence bigint)
    language sql stable as $$
    select subscription.subscription_id, delivery.sequence
    from hooks_relay.subscriptions_reached_by(source_name) subscription
    cross join lateral (
        (
            select delivery.sequence
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = subscription.subscription_id
                and delivery.state = 'pending'
                and delivery.received_at >= low
                and delivery.received_at < high
            order by delivery.received_at
        )
        union all
        (
            select delivery.sequence
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = subscription.subscription_id
                and delivery.state = 'processing'
                and delivery.received_at >= low
                and delivery.received_at < high
            order by delivery.claim_expires_at
        )
    ) delivery
$$;

-- Redelivery on a provider's request --------------------------------------------------------------

-- Returns a new delivery id in the services' format: a ULID in lower case, with 48 bits of
-- milliseconds and 80 random bits.
create or replace function hooks_relay.new_delivery_id() returns text language sql volatile as $$
    select 'dlv_' || string_agg(
        substr('0123456789abcdefghjkmnpqrstvwxyz', 1 + digit, 1), '' order by ordinal
    )
    from (select (extract(epoch from clock_timestamp()) * 1000)::bigint as millis) now
    cross join lateral (
        select
            ordinal,
            case
                when ordinal < 10 then (millis >> (45 - 5 * ordinal)) & 31
                else floor(random() * 32)
            end::int as digit
        from generate_series(0, 25) ordinal
    ) digits
$$;

-- Counts a duplicate of an event, and returns whether the event is sent again.
--
-- `provider` is set only for providers that never retry by themselves, so that a late duplicate
-- means that a user has asked for a redelivery. The event then goes again to the connected
-- listeners, and to every subscription whose current filter it has matched.
--
-- Anyone can resend a captured request, so an event is sent again at most once a minute and ten
-- times a day, and not within ten seconds of its arrival. An erased event is never sent again.
--
-- Locks cursor rows, deliveries and `replay_head` (the counter of replays to listeners), in that
-- order.
create or replace function hooks_relay.record_duplicate(
    source_name text, event_sequence bigint, provider text
) returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    first_day date;
    event_at timestamptz;
    recorded_at timestamptz;
    duplicate hooks_relay.duplicates;
    actor text := 'provider ' || left(provider, 64);
    pushed bigint;
    number bigint;
    is_erased bool;
begin
    select event_day.day
    into first_day
    from hooks_relay.event_days event_day
    where event_day.source = source_name and event_day.first_sequence <= event_sequence
    order by event_day.first_sequence desc
    limit 1;

    -- The statement is planned with the day's bounds, so that only one partition is locked
    -- (docs/design/storage.md#time-bounds).
    execute 'select received_at from hooks_relay.events
        where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4'
    into event_at
    using source_name, event_sequence, first_day::timestamp at time zone 'UTC',
        (first_day + 1)::timestamp at time zone 'UTC';
    if event_at is null then
        return false;
    end if;

    insert into hooks_relay.duplicates as stored_duplicate (
        source, sequence, received_at, count, latest
    )
    values (source_name, event_sequence, event_at, 1, array[clock_timestamp()])
    on conflict (source, sequence) do update
    set
        count = stored_duplicate.count + 1,
        latest = (clock_timestamp() || stored_duplicate.latest)[1:20]
    returning * into duplicate;

    recorded_at := clock_timestamp();
    if provider is null
        or event_at > recorded_at - interval '10 seconds'
        or duplicate.redelivered_at[1] > recorded_at - interval '1 minute'
        or duplicate.redelivered_at[10] > recorded_at - interval '1 day'
    then
        return false;
    end if;

    perform from hooks_relay.subscription_cursors cursor_row
    where cursor_row.source = source_name and cursor_row.state <> 'deleted'
    order by cursor_row.subscription_id
    for no key update;

    -- An erasure needs the same cursor locks, so this result holds until the commit.
    execute 'select erased_at is not null from hooks_relay.events
        where source = $1 and sequence = $2 and received_at = $3'
    into is_erased
    using source_name, event_sequence, event_at;
    if is_erased then
        return false;
    end if;

    update hooks_relay.duplicates stored_duplicate
    set redelivered_at = (recorded_at || stored_duplicate.redelivered_at)[1:10]
    where stored_duplicate.source = source_name and stored_duplicate.sequence = event_sequence;

    -- Send the event again to the subscriptions.
    insert into hooks_relay.deliveries as delivery (
        id, subscription_id, source, sequence, received_at, state, next_attempt_at, due_reason,
        replayed
    )
    select
        hooks_relay.new_delivery_id(),
        cursor_row.subscription_id, source_name, event_sequence, event_at, 'pending', recorded_at,
        'replay', true
    from hooks_relay.subscription_cursors cursor_row
    -- Subscriptions that have not reached the event get it when they do.
    where cursor_row.source = source_name
        and cursor_row.state <> 'deleted'
        and (
            cursor_row.filter_id is null and cursor_row.cursor >= event_sequence
            or exists (
                select from hooks_relay.deliveries earlier_delivery
                where earlier_delivery.subscription_id = cursor_row.subscription_id
                    and earlier_delivery.source = source_name
                    and earlier_delivery.sequence = event_sequence
                    and (
                        earlier_delivery.matched_filter_id = cursor_row.filter_id
                        or (
                            select subscription.filter is null
                            from hooks_relay.subscriptions subscription
                            where subscription.id = cursor_row.subscription_id
                        )
                    )
            )
        )
    order by cursor_row.subscription_id
    on conflict (subscription_id, source, sequence) do update
    set
        state = 'pending',
        cycle_attempts = case
            when delivery.state = 'pending' then delivery.cycle_attempts
            else 0
        end,
        unsent = case when delivery.state = 'pending' then delivery.unsent else 0 end,
        unsent_reason = null,
        next_attempt_at = recorded_at,
        due_reason = 'replay',
        completed_at = null,
        failure = null,
        lost_claims = 0,
        -- A pending delivery with `debounce` does not become a replay, so that a newer event can
        -- still replace it (invariant "the newest event wins").
        replayed = delivery.state <> 'pending' or delivery.period_ends_at is null
    -- Sending a replaced event would give the receiver outdated state, so it stays cancelled.
    where delivery.state <> 'processing' and delivery.replaced_by is null;
    get diagnostics pushed = row_count;

    -- A subscription whose filter was removed has now got an event that the filter could not read.
    delete from hooks_relay.unreadable_events unreadable
    where unreadable.source = source_name and unreadable.sequence = event_sequence
        and exists (
            select from hooks_relay.deliveries delivery
            where delivery.subscription_id = unreadable.subscription_id
                and delivery.source = source_name and delivery.sequence = event_sequence
        );

    -- Send it again to the connected listeners.
    update hooks_relay.replay_head
    set last_number = last_number + 1
    returning last_number into number;
    insert into hooks_relay.replay_requests (number, source, sequence, received_at)
    values (number, source_name, event_sequence, event_at);

    insert into hooks_relay.audit (actor, action, subject, affected, details)
    values (
        actor,
        'event.redeliver',
        source_name || '/' || event_sequence,
        1 + pushed,
        jsonb_build_object('deliveries', pushed)
    );

    return true;
end
$$;
revoke execute on function hooks_relay.record_duplicate from public;
