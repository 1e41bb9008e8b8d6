-- Keeps the push-workers of 1.x from claiming or recording anything.

update hooks_relay.claim_protocol set version = 2;
