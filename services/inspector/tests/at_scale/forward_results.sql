-- Three laptops, each with as many results of five sources as the relay keeps. That limit is the
-- same at every age. `epsilon` has no subscription.
insert into tokens (id, name, kind, scopes, secret_hash, owner_id)
select gen_random_uuid(), 'laptop ' || n, 'listener', '{alpha,beta,gamma,delta,epsilon}',
    sha256(convert_to('laptop' || n, 'UTF8')),
    (select id from users where email = 'person7@example.com')
from generate_series(1, 3) n;
insert into forward_results (source, sequence, token_id, client_id, target, is_replay, is_signed,
    duration_ms, status)
select source, sequence, id, id, 'http://localhost:3000', false, false, 27, 200
from tokens, unnest(scopes) source, generate_series(49001, 50000) sequence
where name like 'laptop %'
order by name, sequence;
analyze forward_results;
