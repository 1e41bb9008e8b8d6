"""Prints one line for each event that httpx-sse returns."""

import json
import os

import httpx
from httpx_sse import connect_sse

headers = {"Authorization": f"Bearer {os.environ['TOKEN']}"}
with httpx.Client(headers=headers, timeout=60) as client:
    with connect_sse(client, "GET", os.environ["URL"]) as source:
        for event in source.iter_sse():
            print(event.id, json.loads(event.data)["sequence"], flush=True)
