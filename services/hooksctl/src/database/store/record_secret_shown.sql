-- Records in the audit log that a source's captured secret is being shown. Inserts nothing if the
-- secret was shown before or has been replaced, in which case the caller must not show it.
insert into hooks_relay.audit (actor, action, subject, details)
select 'hooksctl sources show-secret', 'source.show_secret', 'source:' || captured.source,
    jsonb_build_object('captured_at', captured.captured_at)
from hooks_relay.captured_secrets as captured
where captured.source = $source
    and captured.captured_at = $captured_at
    and not exists (
        select
        from hooks_relay.audit
        where audit.subject = 'source:' || captured.source
            and audit.action = 'source.show_secret'
            and audit.at >= captured.captured_at
    )
