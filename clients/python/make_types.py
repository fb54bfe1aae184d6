#!/usr/bin/env python3
"""Writes the types of requests and replies from the recorded OpenAPI document.

    python3 clients/python/make_types.py            # after the interface has changed
    python3 clients/python/make_types.py --check    # fails if the types and the document differ

The types are in src/ringrift/wire.py: those that the client uses, and the types that these contain.
Some of them are also in src/ringrift/views.py, as dicts whose fields are attributes too.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any, Dict, Iterator, List

HERE = Path(__file__).resolve().parent
DOCUMENT = HERE.parent.parent / "agent/tests/agent/http/recorded/openapi.txt"
TYPES = HERE / "src/ringrift/wire.py"
VIEWS = HERE / "src/ringrift/views.py"

USED = (
    "LedgerPage",
    "PriorityReply",
    "Provenance",
    "Receivers",
    "ResultPage",
    "Retried",
    "RetryTasks",
    "RunStatus",
    "Session",
    "Status",
    "Submit",
    "Submitted",
    "TaskPage",
    "TriggerReply",
    "UsageOfRun",
    "UsageTable",
)

HEAD = '''"""Types of requests and replies. make_types.py writes this file; do not edit it."""

from __future__ import annotations

from typing import Any, Dict, List, Literal, Optional, TypedDict, Union
'''

VIEWED = ("MatchupStatus", "Standing", "RunStatus")

VIEWS_HEAD = '''"""Replies as dicts whose fields are attributes too. make_types.py writes this file; do not edit it.

A TypedDict cannot have attributes, so overloads give each key its type.
"""

# mypy: disable-error-code="override, no-overload-impl"

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Dict, List, Literal, Optional, overload

from . import wire
'''

WORDS = {"string": "str", "integer": "int", "number": "float", "boolean": "bool"}
REFERENCE = "#/components/schemas/"
COLUMNS_MAX = 100

Schema = Dict[str, Any]


def schemas(recording: str) -> Dict[str, Schema]:
    """The schemas of a recorded reply. Its first two lines are the request and the status."""
    _request, _status, body = recording.split("\n", 2)
    document, _end = json.JSONDecoder().raw_decode(body)
    named = document["components"]["schemas"]

    def inline_parts(node: Schema) -> Schema:
        """The objects inside a union's variants have names only for the sake of other generators."""
        target: Schema = named[node["$ref"][len(REFERENCE) :]] if "$ref" in node else node
        return target if "x-part-of" in target else node

    found: Dict[str, Schema] = json.loads(json.dumps(named), object_hook=inline_parts)
    return found


def references(schema: Any) -> Iterator[str]:
    """The names of all schemas that this one contains."""
    if isinstance(schema, dict):
        if "$ref" in schema:
            yield schema["$ref"][len(REFERENCE) :]
        for part in schema.values():
            yield from references(part)
    elif isinstance(schema, list):
        for part in schema:
            yield from references(part)


def in_order(known: Dict[str, Schema]) -> List[str]:
    """The used names, each after those that it contains."""
    names: List[str] = []

    def add(name: str) -> None:
        if name not in names:
            for other in references(known[name]):
                add(other)
            names.append(name)

    for name in USED:
        add(name)
    return names


def annotation(schema: Schema) -> str:
    """The Python type of a value."""
    if "$ref" in schema:
        return str(schema["$ref"][len(REFERENCE) :])
    if "oneOf" in schema:
        kinds = [annotation(kind) for kind in schema["oneOf"] if kind != {"type": "null"}]
        text = kinds[0] if len(kinds) == 1 else f"Union[{', '.join(kinds)}]"
        return text if len(kinds) == len(schema["oneOf"]) else f"Optional[{text}]"
    kind = schema.get("type")
    if isinstance(kind, list):
        (one,) = [word for word in kind if word != "null"]
        return f"Optional[{annotation({**schema, 'type': one})}]"
    if kind == "array":
        return f"List[{annotation(schema['items'])}]"
    if kind == "object":
        values = schema.get("additionalProperties")
        return f"Dict[str, {annotation(values) if isinstance(values, dict) else 'Any'}]"
    return WORDS.get(str(kind), "Any")


def record(name: str, schema: Schema) -> str:
    """An object as a class. Fields that may be absent need a class of their own in Python 3.9."""
    required = schema.get("required", [])
    fields = {field: annotation(kind) for field, kind in schema["properties"].items()}
    always = [f"    {field}: {kind}" for field, kind in fields.items() if field in required]
    perhaps = [f"    {field}: {kind}" for field, kind in fields.items() if field not in required]
    if not perhaps:
        return "\n".join([f"class {name}(TypedDict):", *always])
    if not always:
        return "\n".join([f"class {name}(TypedDict, total=False):", *perhaps])
    first = [f"class _{name}(TypedDict):", *always, "", ""]
    return "\n".join([*first, f"class {name}(_{name}, total=False):", *perhaps])


def choice(name: str, kinds: List[Schema]) -> str:
    """An object with exactly one of several fields."""
    names = [name + "".join(map(str.title, kind["required"][0].split("_"))) for kind in kinds]
    classes = [record(one, kind) for one, kind in zip(names, kinds)]
    return "\n\n\n".join([*classes, f"{name} = Union[{', '.join(names)}]"])


def words(name: str, values: List[str]) -> str:
    """A text that is one of these words."""
    line = f"{name} = Literal[{', '.join(map(json.dumps, values))}]"
    if len(line) <= COLUMNS_MAX:
        return line
    return "\n".join([f"{name} = Literal[", *(f"    {json.dumps(word)}," for word in values), "]"])


def flattened(parts: List[Schema], known: Dict[str, Schema]) -> Schema:
    """One object with the fields of several."""
    objects = [known[part["$ref"][len(REFERENCE) :]] if "$ref" in part else part for part in parts]
    return {
        "properties": {field: kind for part in objects for field, kind in part["properties"].items()},
        "required": [field for part in objects for field in part.get("required", [])],
    }


def definition(name: str, known: Dict[str, Schema]) -> str:
    """The Python code of one schema."""
    schema = known[name]
    if "enum" in schema:
        return words(name, schema["enum"])
    if "oneOf" in schema:
        return choice(name, schema["oneOf"])
    if "allOf" in schema:
        return record(name, flattened(schema["allOf"], known))
    return record(name, schema)


def attribute(field: str, schema: Schema, is_required: bool) -> str:
    """The value of a view's attribute. An absent list is empty, and any other absent field is `None`."""
    is_list = schema.get("type") == "array"
    default = ", []" if is_list else ""
    value = f'fields["{field}"]' if is_required else f'fields.get("{field}"{default})'
    if is_list and annotation(schema["items"]) in VIEWED:
        return f"[{annotation(schema['items'])}View(entry) for entry in {value}]"
    return value


def view(name: str, schema: Schema) -> str:
    """An object as a dict with attributes."""
    body = [f"def __init__(self, fields: wire.{name}) -> None:", "    super().__init__(fields)"]
    keys: Dict[str, List[str]] = {}
    for field, kind in schema["properties"].items():
        body.append(f"    self.{field} = {attribute(field, kind, field in schema['required'])}")
        text = annotation(kind)
        for other in set(references(kind)):
            text = re.sub(rf"\b{other}\b", f"wire.{other}", text)
        keys.setdefault(text, []).append(field)
    body += ["", "if TYPE_CHECKING:"]
    for text, fields in keys.items():
        body += ["    @overload", f"    def __getitem__(self, key: Literal{json.dumps(fields)}) -> {text}: ..."]
    body += ["    @overload", "    def __getitem__(self, key: str) -> object: ..."]
    return "\n".join([f"class {name}View(Dict[str, Any]):", *(f"    {line}".rstrip() for line in body)])


def generate(recording: str) -> Dict[Path, str]:
    """The content of each file."""
    known = schemas(recording)
    return {
        TYPES: "\n\n".join([HEAD, *(definition(name, known) + "\n" for name in in_order(known))]),
        VIEWS: "\n\n".join([VIEWS_HEAD, *(view(name, known[name]) + "\n" for name in VIEWED)]),
    }


def main() -> int:
    """Writes or checks the files."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--check", action="store_true", help="change nothing; fail if they differ")
    check = parser.parse_args().check
    for path, text in generate(DOCUMENT.read_text(encoding="utf-8")).items():
        if not check:
            path.write_text(text, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != text:
            print(f"{path} and {DOCUMENT} differ: run python3 {__file__}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
