"""An S3 server on loopback with one bucket, in memory. It prints its port, and `STATUS KIND KEY` for each request.
It also prints `listed OBJECTS` for each page of a listing, and `bytes RECEIVED SENT` for the bodies of each request.

It begins with an object of four bytes for each line of the file `keys`, if that exists.
Each line of the file `faults` has a status, and a pattern for the `KIND KEY` of the requests that get it.
usage: s3.py [CERTIFICATE KEY]
"""

from __future__ import annotations

import bisect
import re
import ssl
import sys
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

PAGE_KEYS = 1_000
KEYS = sorted(Path("keys").read_text().split()) if Path("keys").exists() else []
OBJECTS = dict.fromkeys(KEYS, b"blob")
UPLOADS: dict[str, dict[int, bytes]] = {}
LOCK = threading.Lock()


def status_of(kind: str, key: str) -> int:
    faults = [line.split(" ", 1) for line in Path("faults").read_text().splitlines()]
    status = next((int(status) for status, pattern in faults if re.match(pattern, f"{kind} {key}")), 200)
    if status == 200 and kind in ("get", "head", "copy") and key not in OBJECTS:
        status = 404
    print(status, kind, key, flush=True)
    return status


def listing(query: dict[str, str]) -> str:
    prefix = query.get("prefix", "")
    if "delimiter" in query:
        folders = {match[0] for key in KEYS if (match := re.match(f"{re.escape(prefix)}[^/]+/", key))}
        return "".join(f"<CommonPrefixes><Prefix>{folder}</Prefix></CommonPrefixes>" for folder in sorted(folders))
    after = query.get("continuation-token") or query.get("start-after", "")
    first = max(bisect.bisect_left(KEYS, prefix), bisect.bisect_right(KEYS, after))
    keys = [key for key in KEYS[first : first + PAGE_KEYS + 1] if key.startswith(prefix)]
    page = keys[:PAGE_KEYS]
    print("listed", len(page), flush=True)
    facts = "<LastModified>2026-01-01T00:00:00.000Z</LastModified><StorageClass>STANDARD</StorageClass>"
    facts += f'<ETag>"{32 * "1"}"</ETag>'
    rows = "".join(f"<Contents><Key>{key}</Key><Size>{len(OBJECTS[key])}</Size>{facts}</Contents>" for key in page)
    if len(keys) > PAGE_KEYS:
        rows += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{page[-1]}</NextContinuationToken>"
    return rows


def put(key: str, content: bytes) -> None:
    if key not in OBJECTS:
        bisect.insort(KEYS, key)
    OBJECTS[key] = content


def delete(key: str) -> str:
    if status_of("delete", key) != 200:
        return f"<Error><Key>{key}</Key><Code>AccessDenied</Code><Message>refused</Message></Error>"
    if OBJECTS.pop(key, None) is not None:
        del KEYS[bisect.bisect_left(KEYS, key)]
    return f"<Deleted><Key>{key}</Key></Deleted>"


def kind_of(method: str, query: dict[str, str]) -> str:
    if "list-type" in query:
        return "list"
    if "uploads" in query:
        return "begin"
    if "partNumber" in query:
        return f"part{query['partNumber']}"
    if "uploadId" in query:
        return "complete" if method == "POST" else "abort"
    return method.lower()


def answer(method: str, key: str, query: dict[str, str], body: bytes, source: str) -> tuple[int, str | bytes]:
    if "delete" in query:
        rows = "".join(delete(key) for key in re.findall("<Key>(.*?)</Key>", body.decode()))
        return 200, f"<DeleteResult>{rows}</DeleteResult>"
    kind = "copy" if source else kind_of(method, query)
    status = status_of(kind, source or query.get("prefix", key))
    if status != 200:
        return status, "<Error><Code>Refused</Code></Error>"
    if kind == "list":
        return 200, f"<ListBucketResult>{listing(query)}</ListBucketResult>"
    if kind in ("get", "head"):
        return 200, OBJECTS[key]
    if kind == "begin":
        upload = uuid.uuid4().hex
        UPLOADS[upload] = {}
        return 200, f"<Result><UploadId>{upload}</UploadId></Result>"
    if kind == "complete":
        put(key, b"".join(part for _, part in sorted(UPLOADS.pop(query["uploadId"]).items())))
    elif kind == "abort":
        UPLOADS.pop(query["uploadId"], None)
    elif kind in ("put", "copy"):
        put(key, OBJECTS[source] if source else body)
    else:
        UPLOADS.get(query["uploadId"], {})[int(query["partNumber"])] = body
    return 200, '<Result><ETag>"1"</ETag></Result>'


def key_of(path: str) -> str:
    return unquote(path).lstrip("/").partition("/")[2]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self) -> None:
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        source = key_of(self.headers.get("x-amz-copy-source", ""))
        with LOCK:
            status, reply = answer(self.command, key_of(url.path), query, body, source)
            content = reply.encode() if isinstance(reply, str) else reply
            print("bytes", len(body), 0 if self.command == "HEAD" else len(content), flush=True)
        self.send_response_only(status)
        self.send_header("content-length", str(len(content)))
        self.send_header("etag", '"1"')
        self.send_header("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
if sys.argv[1:]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[1:])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print("port", server.server_port, flush=True)
server.serve_forever()
