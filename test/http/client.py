"""Sends the requests of clients.ts with Python's urllib and its defaults."""

import sys
from base64 import b64decode
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

for line in sys.stdin:
    method, url, body, output, *rest = [b64decode(field).decode() for field in line.rstrip("\n").split(" ")]
    parts = {"header": {}, "query": {}}
    for kind, name, value in zip(rest[0::3], rest[1::3], rest[2::3]):
        parts[kind][name] = value
    query = "?" + urlencode(parts["query"]) if parts["query"] else ""
    data = Path(body).read_bytes() if body else None
    try:
        response = urlopen(Request(url + query, data, parts["header"], method=method))
    except HTTPError as error:
        response = error
    with response, open(output, "wb", buffering=0) as file:
        for piece in response if url.endswith("/watch") else [response.read()]:
            file.write(piece)
            if piece.startswith(b"data:"):
                break
    print(response.status, flush=True)
