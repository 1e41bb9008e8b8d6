<?php

function process(string $id): void
{
    usleep((int) (getenv('WORK_SECONDS') * 1e6));
    file_put_contents(getenv('PROCESSED'), "$id\n", FILE_APPEND);
}

$signature = 'sha256=' . hash_hmac('sha256', file_get_contents('php://input'), getenv('SECRET'));
if (!hash_equals($signature, $_SERVER['HTTP_X_HUB_SIGNATURE_256'] ?? '')) {
    http_response_code(401);
    exit;
}

process($_SERVER['HTTP_X_GITHUB_DELIVERY']);
