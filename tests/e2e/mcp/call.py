"""Calls tools with the official client. Arguments: the server's command and a list of calls, both as JSON."""

import asyncio
import json
import sys

from mcp import Client, StdioServerParameters


async def main(command, calls):
    async with Client(StdioServerParameters(**command)) as client:
        tools = (await client.list_tools()).tools
        results = [await client.call_tool(name, arguments) for name, arguments in calls]
    print(json.dumps({"tools": tools, "results": results}, default=lambda model: model.model_dump(by_alias=True)))


asyncio.run(main(*map(json.loads, sys.argv[1:])))
