-- What tokens and invites allow.

-- The users who have no access until they sign in through single sign-on
-- (docs/design/console.md#single-sign-on).
create or replace view hooks_relay.unverified_users as
select account.id
from hooks_relay.users account
where account.verified_until <= now()
    or coalesce(account.oidc_issuer, '') <> (select required_issuer from hooks_relay.oidc_policy);

-- What each token may do now: never more than its owner. Ingest, subscribe and the inspector all
-- use this view. A token that is revoked or expired, or whose owner is deactivated or unverified,
-- has no row. A token `is_trusted` if it has no owner, or if its owner is an administrator.
create or replace view hooks_relay.token_rights as
select
    token.id, token.secret_hash, token.kind, token.last_used_at, rights.is_admin,
    -- The sources whose events the token may read. Null means all sources. `scopes` holds source
    -- names and keywords. With the keyword `account`, a personal access token (`pat`) reads
    -- whatever its owner may read.
    case
        when rights.is_admin then null
        when token.kind = 'publish' then '{}'
        when token.kind = 'pat' and account.id is not null and 'account' = any(token.scopes)
            then case when not rights.is_trusted then account.scopes end
        else array(
            select scope
            from unnest(token.scopes) scope
            where scope not in ('admin', 'operator', 'account', 'credentials')
                and (rights.is_trusted or scope = any(account.scopes))
        )
    end as reads,
    case
        when token.kind = 'publish' and rights.is_trusted then token.scopes
        else '{}'
    end as publishes,
    -- Whether subscribe leaves credentials in events unmasked, such as a provider's fixed token,
    -- with which a reader could forge webhooks (docs/design/verification.md#masked-credentials).
    rights.is_trusted and token.scopes && '{admin,credentials}' as reads_credentials,
    -- Whether the token may retry and cancel deliveries, and pause subscriptions, of the sources in
    -- `reads` (docs/design/console.md#operators).
    rights.is_admin
        or token.kind = 'pat'
            and case
                when rights.is_trusted then 'operator' = any(token.scopes)
                else account.role = 'operator' and token.scopes && '{operator,account}'
            end as is_operator,
    -- The id of the token or the user whose quotas this token uses
    -- (docs/design/ingest.md#bounded-memory). All tokens of a member or an operator share their
    -- owner's quotas, so that creating more tokens gains nothing.
    case when rights.is_trusted then token.id else account.id end as client_id
from hooks_relay.tokens token
left join hooks_relay.users account on account.id = token.owner_id
cross join lateral (select account.id is null or account.role = 'admin' as is_trusted) owner_rights
cross join lateral (
    select is_trusted, is_trusted and 'admin' = any(token.scopes) as is_admin
) rights
where token.revoked_at is null
    and (token.expires_at is null or token.expires_at > now())
    and account.deactivated_at is null
    and not exists (
        select from hooks_relay.unverified_users unverified where unverified.id = token.owner_id
    );

-- What a token may do now, written as scopes for people to read. Null if it has no row in
-- `token_rights`. It is volatile so that it sees a token that the calling statement has inserted.
create or replace function hooks_relay.effective_scopes(token_id uuid)
    returns text[]
    language plpgsql volatile as $$
begin
    return (
        select case
            when rights.is_admin and token.kind <> 'publish' then '{admin}'
            when token.kind = 'publish' then rights.publishes
            else array_remove(
                case
                    when token.kind = 'pat' and token.owner_id is not null
                        and 'account' = any(token.scopes) then '{account}'
                    else rights.reads
                end || array[
                    case when rights.is_operator then 'operator' end,
                    case when rights.reads_credentials then 'credentials' end
                ],
                null)
        end
        from hooks_relay.token_rights rights
        join hooks_relay.tokens token on token.id = rights.id
        where rights.id = token_id);
end
$$;

-- Returns the sources to which a publish token may publish, or null if it is not a valid publish
-- token. Ingest needs this function because it may not read the tokens themselves.
create or replace function hooks_relay.publish_scopes(hash bytea)
    returns text[]
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    found hooks_relay.token_rights;
begin
    select * into found from hooks_relay.token_rights where secret_hash = hash and kind = 'publish';

    -- Record the use at most once a minute.
    if found.last_used_at > now() - interval '1 minute' is not true then
        update hooks_relay.tokens set last_used_at = now() where id = found.id;
    end if;

    return found.publishes;
end
$$;
revoke execute on function hooks_relay.publish_scopes from public;

-- Whether an invite has ended: it has expired, or its creator is unverified or no longer an
-- administrator.
create or replace function hooks_relay.invite_has_ended(invite hooks_relay.invites)
    returns bool
    language sql stable as $$
    select invite.expires_at <= now()
        or exists (
            select from hooks_relay.users
            where id = invite.created_by and (role <> 'admin' or deactivated_at is not null)
        )
        or exists (select from hooks_relay.unverified_users where id = invite.created_by)
        or invite.created_by_token is not null
            and not exists (
                select from hooks_relay.token_rights where id = invite.created_by_token and is_admin
            )
$$;
