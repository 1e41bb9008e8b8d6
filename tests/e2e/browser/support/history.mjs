// SQL for a past that a short test cannot have.

/** Twenty hours of deliveries to `fulfilment`. The seven of the oldest hour have failed. */
export const PAST_DELIVERIES = `
  insert into deliveries (id, subscription_id, source, sequence, received_at, created_at, completed_at, state, failure, attempts)
  select 'dlv_00past' || (9000 - hour * 100 - n), id, source, -hour * 100 - n, at, at, at,
    case hour when 22 then 'failed' else 'delivered' end, case hour when 22 then 'exhausted' end, 1
  from subscriptions, generate_series(3, 22) hour, generate_series(1, 7 + hour * 7 % 11) n,
    lateral (select now() - make_interval(hours => hour, mins => 30) as at) t
  where name = 'fulfilment';
  insert into attempt_totals
  select '', '', 60, date_bin('1 hour', received_at, 'epoch'), count(*) filter (where state = 'delivered'),
    count(*) filter (where state = 'failed'), 0, 1, received_at, received_at
  from deliveries where id like 'dlv_00past%' group by received_at`;

/** A day of samples, so that the plots have something to show. */
export const PAST_SAMPLES = `
  with day as (
    select date_trunc('minute', now()) - make_interval(mins => 1440 - n) as t, n from generate_series(1, 1439) n
    where n not between 400 and 460)
  insert into samples (series, subject, at, value)
  select 'event_count', 'orders', t, round((n - 1440 + 30 * (sin(n / 90.0) - sin(16)))::numeric) from day
  union all select 'total', 'event_count', t, round((n - 1440 + 30 * (sin(n / 90.0) - sin(16)))::numeric) from day
  union all select 'total', unnest(array['pending', 'lag_seconds']), t, greatest(0, round((90 * sin(n / 230.0))::numeric)) from day
  union all select 'total', 'rejected', t, greatest(0, round((9 * sin(n / 40.0) - 6)::numeric)) from day
  union all select 'alive', 'push-worker', t, case when n between 700 and 730 then 0 else 1 end from day
  union all select 'pending', s.id, t, greatest(0, round((90 * sin(n / 230.0))::numeric)) from day, subscriptions s
  union all select 'lag_seconds', s.id, t, greatest(0, 400 * sin(n / 230.0)) from day, subscriptions s
  on conflict do nothing;
  update subscriptions set created_at = created_at - interval '1 day'`;
