-- Attributes a wrong signature of $age_seconds ago to a verified check within $window_seconds of
-- it. Returns no row if no such check expects another one. Locks that check.
update hooks_relay.signature_checks
set excused = excused + 1
where source = $source
    and at = (
        select at
        from hooks_relay.signature_checks
        where source = $source
            and excused < expected
            and at >= now() - make_interval(secs => $age_seconds::float8 + $window_seconds::float8)
            and at <= now() - make_interval(secs => $age_seconds - $window_seconds)
        order by at
        limit 1
        for update)
returning at
