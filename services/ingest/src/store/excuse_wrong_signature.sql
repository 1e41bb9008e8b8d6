-- Some providers test a URL with one correctly signed request, which `signature_checks` records,
-- and several wrongly signed ones. This attributes a wrong signature from $age_seconds ago to such
-- a check within $window_seconds of it, and locks that check. Returns no row if no check in that
-- period expects another wrong signature.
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
