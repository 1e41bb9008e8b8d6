-- Tells our own samples, and the wrong signatures with which a provider tests a URL, from the
-- provider's webhooks, gives subscriptions a timeout, and tells a handler's errors apart. 1.1.0
-- keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (9, 8);

select hooks_relay.lock_for_migration(
    'hooks_relay.source_heads', 'hooks_relay.rejected_requests', 'hooks_relay.push_subscriptions',
    'hooks_relay.attempts'
);

-- A batch that ends with a sample of `hooksctl send` sets these. Read them through `provider_heads`.
alter table hooks_relay.source_heads
    add column last_sample_sequence bigint,
    -- Where the provider's newest event had left the head, as of that batch.
    add column sequence_without_samples bigint,
    add column received_at_without_samples timestamptz;

alter table hooks_relay.rejected_requests add column is_sample bool not null default false;

-- Verified checks of providers that also test a URL with wrong signatures, for two hours.
create table hooks_relay.signature_checks (
    source text not null,
    at timestamptz not null default clock_timestamp(),
    -- How many wrong signatures may belong to the check, and how many have arrived.
    expected int not null,
    excused int not null default 0,
    primary key (source, at)
);

-- Null means `push.attempt_timeout`. Workers of 1.1.0 ignore it.
alter table hooks_relay.push_subscriptions
    add column timeout interval check (timeout between '1 second' and '1 hour');

-- Attempts whose responses name the same error have the same key. It is a hash of the response's
-- headline, so it is stored and erased with the response. Workers of 1.1.0 leave it null.
alter table hooks_relay.attempts add column error_key bigint;
