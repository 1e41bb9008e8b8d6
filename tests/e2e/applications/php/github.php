<?php

ini_set('display_errors', getenv('DISPLAY_ERRORS') ?: '0');

function throwBug(string $id): void
{
    if (str_contains($id, 'shipping')) {
        throw new OutOfBoundsException("no shipping address in $id");
    }
    if (str_contains($id, 'coupon')) {
        throw new OutOfBoundsException("no coupon code in $id");
    }
    if (str_contains($id, 'amount')) {
        throw new RangeException("negative amount in $id");
    }
}

function process(string $id): void
{
    if (getenv('BUGS')) {
        throwBug($id);
    }

    usleep((int) (getenv('WORK_SECONDS') * 1e6));
    file_put_contents(getenv('PROCESSED'), "$id\n", FILE_APPEND);
}

$signature = 'sha256=' . hash_hmac('sha256', file_get_contents('php://input'), getenv('SECRET'));
if (!hash_equals($signature, $_SERVER['HTTP_X_HUB_SIGNATURE_256'] ?? '')) {
    http_response_code(401);
    exit;
}

// While PHP displays errors, it would otherwise respond to an uncaught exception with 200.
http_response_code(500);
process($_SERVER['HTTP_X_GITHUB_DELIVERY']);
http_response_code(200);
