"""Routes and their JSON fields, read from the agent's OpenAPI document."""

import json
import re

from .page import Page, code, codes, prose
from .schema import Field, Schema, description, fields, show, target, types
from .surface import Entry, Surface

#: The released document typed these query parameters as strings, though agents accepted only the words of their enums.
RELEASED_AS_STRING = {"format", "status", "stream", "type"}


def reachable(start: object, schemas: Schema) -> set[str]:
    found: set[str] = set()
    while new := set(re.findall(r'"#/components/schemas/([^"]+)"', json.dumps(start))) - found:
        found |= new
        start = [schemas[name] for name in new]
    return found


def linked(text: str) -> str:
    return re.sub(r'(?<!["\w-])[A-Z]\w+', lambda name: f"[{name[0]}](#{name[0].lower()})", text)


def body(message: Schema) -> Entry:
    content = message.get("content", {})
    names = {name for media in content.values() for name in types(media.get("schema", {}))}
    return Entry(names or {"empty"}, set(content) - {"application/json"}, message.get("required", False))


def add_route(result: Page, route: str, operation: Schema) -> None:
    # Callers never send the name of a path parameter.
    key = "route " + re.sub(r"\{.*?\}", "{}", route)
    result.surface[key] = Entry({"route"})
    rows = []
    for parameter in operation.get("parameters", []):
        place, name, schema = parameter["in"], parameter["name"], parameter["schema"]
        field = Field(Entry(types(schema), required=parameter["required"]), schema)
        rows.append([f"`{name}` ({place})", linked(show(field)), description(parameter)])
        if place != "path":
            result.surface[f"{key} {place}:{name}"] = field.entry
            if name in RELEASED_AS_STRING:
                field.entry.types.add("string")
    for name, message in {"body": operation.get("requestBody"), **operation["responses"]}.items():
        if message is not None and name != "default":
            entry = result.surface[f"{key} {name}"] = body(message)
            shown = f"{linked(show(Field(entry, {})))} {codes(sorted(entry.traits))}"
            rows.append(["Request body" if name == "body" else f"Response {name}", shown, description(message)])
    result.add(f"### `{route}`", prose(operation.get("summary", "")), prose(description(operation)))
    result.table(["Part", "Type", "Description"], rows)


def add_schema(result: Page, name: str, schema: Schema, *, sent: bool) -> None:
    entry = result.surface[f"json {name}"] = Entry(types(schema))
    result.add(f"### {name}", prose(description(schema)))
    if entry.types != {"object"}:
        result.add(f"Type: {linked(show(Field(entry, schema)))}.")
    elif "oneOf" in schema:
        result.add("An object has the fields of one variant only.")
    rows = []
    for path, field in fields(schema).items():
        # A new field that every response has asks nothing of callers.
        result.surface[f"json {name}.{path}"] = Entry(field.entry.types, required=sent and field.entry.required)
        rows.append([code(path), linked(show(field)), description(field.schema)])
    result.table(["Field", "Type", "Description"], rows)


def events(schema: str) -> Surface:
    """The kinds of events and their `data`, which the OpenAPI document leaves open."""
    surface = {}
    for kind in json.loads(schema)["oneOf"]:
        surface[f"event {kind['title']}"] = Entry({"object"})
        for path, field in fields(kind["properties"]["data"]).items():
            surface[f"event {kind['title']}.{path}"] = Entry(field.entry.types)
    return surface


def page(openapi: str) -> Page:
    document = json.loads(openapi)

    def inline_bases(node: Schema) -> Schema:
        named: dict[str, Schema] = document["components"]["schemas"]
        if "$ref" in node and "x-part-of" in named[target(node)]:
            return named[target(node)]
        if "allOf" in node:
            node["allOf"] = [named[target(part)] if "$ref" in part else part for part in node["allOf"]]
        return node

    schemas = json.loads(openapi, object_hook=inline_bases)["components"]["schemas"]
    operations = {
        f"{method.upper()} {path}": operation
        for path, methods in sorted(document["paths"].items())
        for method, operation in sorted(methods.items())
    }
    result = Page()
    for tag in sorted({operation["tags"][0] for operation in operations.values()}):
        result.add(f"## Routes: {tag}")
        for route, operation in operations.items():
            if operation["tags"][0] == tag:
                add_route(result, route, operation)
    result.add("## Schemas")
    sent = reachable([operation.get("requestBody") for operation in operations.values()], schemas)
    for name in sorted(schemas):
        if "x-part-of" not in schemas[name]:
            add_schema(result, name, schemas[name], sent=name in sent)
    return result
