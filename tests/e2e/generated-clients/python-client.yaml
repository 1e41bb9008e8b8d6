# The generator does not know JSON lines, the format of an export.
content_type_overrides:
  application/x-ndjson: text/plain
