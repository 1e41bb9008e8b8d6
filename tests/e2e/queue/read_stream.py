"""Prints the stream `webhooks` of the server at a URL as JSON: its duplicate window in seconds, and its messages."""

import asyncio
import hashlib
import json
import sys

import nats


async def main(url: str) -> None:
    broker = await nats.connect(url)
    jetstream = broker.jetstream(timeout=60)
    stream = await jetstream.stream_info("webhooks")

    messages = []
    for sequence in range(1, stream.state.last_seq + 1):
        message = await jetstream.get_msg("webhooks", sequence)
        messages.append({"headers": message.headers, "sha256": hashlib.sha256(message.data or b"").hexdigest()})

    print(json.dumps({"duplicateWindow": stream.config.duplicate_window, "messages": messages}))
    await broker.close()


asyncio.run(main(sys.argv[1]))
