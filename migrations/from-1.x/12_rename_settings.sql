-- Gives what is stored the names of 2.0.0. Events, verifiers and `recover` stay as they are, the
-- last two because encryption authenticates their text.

-- Managed sources.
update hooks_relay.sources
set settings = settings - 'resign' || jsonb_build_object('renew_signatures', settings -> 'resign')
where settings ? 'resign';

update hooks_relay.sources
set settings = settings - 'allowed_origins'
    || jsonb_build_object('cloudevents_origins', settings -> 'allowed_origins')
where settings ? 'allowed_origins';

-- Subscriptions.
alter table hooks_relay.push_subscriptions drop constraint push_subscriptions_on_failure_check;
update hooks_relay.push_subscriptions set on_failure = 'continue' where on_failure = 'park';

alter table hooks_relay.push_subscriptions rename to subscriptions;
alter table hooks_relay.subscriptions rename resign to renew_signatures;
alter table hooks_relay.subscriptions rename latest_only to debounce;
alter table hooks_relay.subscriptions rename record_response to recorded_response_bytes;
alter table hooks_relay.subscriptions
    alter on_failure set default 'continue',
    add check (on_failure in ('continue', 'stop'));

alter index hooks_relay.push_subscriptions_name rename to subscriptions_name;
alter index hooks_relay.push_subscriptions_by_source rename to subscriptions_by_source;
alter index hooks_relay.push_subscriptions_deleted rename to subscriptions_deleted;
alter index hooks_relay.push_subscriptions_latest_only rename to subscriptions_debounced;

-- The outcome of a request whose destination is not allowed.
alter table hooks_relay.subscription_tests drop constraint subscription_tests_outcome_check;
update hooks_relay.subscription_tests set outcome = 'not_allowed' where outcome = 'blocked';
alter table hooks_relay.subscription_tests add check (outcome in (
    'succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'not_allowed', 'unsendable'));

alter table hooks_relay.attempts drop constraint attempts_outcome_check;
update hooks_relay.attempts set outcome = 'not_allowed' where outcome = 'blocked';
alter table hooks_relay.attempts add check (outcome in (
    'succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'not_allowed', 'unsendable'));

-- The audit log.
update hooks_relay.audit
set action = case action
    when 'push.paused' then 'subscription.pause'
    when 'push.active' then 'subscription.resume'
    when 'source.renew_secret' then 'source.accept_secret'
    else replace(action, 'push.', 'subscription.')
end
where action like 'push.%' or action = 'source.renew_secret';

-- These entries have the changed settings with their values.
update hooks_relay.audit
set details = (
    select coalesce(jsonb_object_agg(
        case key
            when 'resign' then 'renew_signatures'
            when 'latest_only' then 'debounce'
            when 'record_response' then 'recorded_response_bytes'
            else key
        end,
        case when key = 'on_failure' and value = '"park"' then '"continue"' else value end
    ), '{}')
    from jsonb_each(details)
)
where action = 'subscription.update' and jsonb_typeof(details) = 'object';

-- These entries list the names of the changed settings.
update hooks_relay.audit
set details = replace(
    replace(details::text, '"resign"', '"renew_signatures"'),
    '"allowed_origins"', '"cloudevents_origins"'
)::jsonb
where action = 'source.update';
