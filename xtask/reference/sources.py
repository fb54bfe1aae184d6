"""Facts that only the Rust sources have in full: metrics, limits, conditions and error codes."""

import functools
import math
import os
import re
from collections.abc import Iterator
from pathlib import Path

import yaml

from . import ROOT
from .page import Page, code, codes
from .surface import Entry

DOC = r"((?:^ *///.*\n)+)(?: *#\[.*\n)* *"
CONSTANT = re.compile(DOC + r"(?:pub\S* )?const (\w+): (\w+) =\s+([^;]+);", re.MULTILINE)
#: Limits that users meet, and that are defined outside the shared file.
OTHER_LIMITS = ["BODY_BYTES_MAX", "BATCH_BODY_BYTES_MAX", "BLOB_BYTES_MAX", "LOG_BYTES_MAX", "RECEIVERS_MAX"]
OTHER_LIMITS += ["PROJECT_BYTES_MAX", "TREE_ENTRIES_MAX", "IDLE_TREES_BYTES_MAX"]
TIME_UNITS = {"days": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1_000, "ms": 1}
BYTE_UNITS = {"TiB": 1 << 40, "GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1}
NOT_PRODUCT = ("benches", "demo", "harness", "target", "tests", "xtask")


@functools.cache
def files() -> list[str]:
    """The product's source files, without their tests."""
    paths = []
    for directory, children, names in os.walk(ROOT):
        children[:] = [it for it in children if it not in NOT_PRODUCT and not it.startswith(".")]
        paths += [Path(directory, name) for name in names if name.endswith(".rs") and name != "tests.rs"]
    return [path.read_text().partition("#[cfg(test)]\nmod tests {")[0] for path in sorted(paths)]


def file_with(text: str) -> str:
    found = [source for source in files() if text in source]
    if len(found) != 1:
        raise SystemExit(f"expected `{text}` in one Rust file, found it in {len(found)}")
    return found[0]


def block(source: str, opening: str) -> str:
    """The body of the item whose first line contains `opening`, as rustfmt lays it out."""
    found = re.search(rf"^( *)[^\n]*\b{re.escape(opening)}(.*?)^\1}}", source, re.MULTILINE | re.DOTALL)
    if found is None:
        raise SystemExit(f"`{opening}` is not in the Rust file that had it")
    return found[2]


def variants(source: str, enum: str) -> dict[str, str]:
    found = re.findall(DOC + r"(\w+),", block(source, f"{enum} {{"), re.MULTILINE)
    return {name: doc.replace("///", "") for doc, name in found}


def arms(source: str, function: str) -> dict[str, str]:
    """What a function that is one `match self` returns for each variant."""
    found = re.findall(r'(.*?)=>[\s{"]*(?:\w+::)?(\w+)', block(source, f"fn {function}(self)"), re.DOTALL)
    return {name: value for pattern, value in found for name in re.findall(r"Self::(\w+)", pattern)}


def add_conditions(result: Page) -> None:
    source = file_with("    ConditionType {")
    stalls = {f"Reason.{name}" for name in re.findall(r"Self::(\w+)", block(source, "fn stalls(self)"))}
    for enum, title in {"State": "States", "ConditionType": "Condition types", "Reason": "Condition reasons"}.items():
        rows = []
        for name, doc in variants(source, enum).items():
            result.surface[f"condition {enum}.{name}"] = Entry({"string"})
            rows.append([code(name), doc, "yes" if f"{enum}.{name}" in stalls else ""])
        result.add(f"## {title}")
        result.table(["Name", "Meaning", "Needs intervention"], rows)


def errors() -> Page:
    source = file_with("pub enum Code {")
    words, statuses, retries = (arms(source, function) for function in ("as_str", "status", "retry"))
    retry = {"Later": "yes", "IfHarmless": "if idempotent", "Never": "no"}
    remedies = yaml.safe_load(Path(__file__).with_name("remedies.yaml").read_text())
    if odd := set(remedies) ^ set(words.values()):
        raise SystemExit(f"xtask/reference/remedies.yaml and the error codes differ in {codes(sorted(odd))}")
    result = Page(surface={f"error {word}": Entry({statuses[name]}) for name, word in words.items()})
    rows = [
        [code(words[name]), statuses[name], retry[retries[name]], doc, remedies[words[name]]]
        for name, doc in variants(source, "enum Code").items()
    ]
    result.table(["Code", "HTTP status", "Retry", "Meaning", "What to do"], sorted(rows))
    return result


def call_tokens(rest: str) -> Iterator[str]:
    """The strings and words of `rest`, up to the end of the call that it starts in."""
    depth = 0
    for token in re.findall(r'"(?:\\.|[^"\\])*"|\w+|[()]', rest, re.DOTALL):
        depth += (token == "(") - (token == ")")
        if depth < 0:
            return
        yield token


def metrics(scrape: str) -> Page:
    """A scrape lacks the metrics that are still unused, so it only verifies what is read from the sources."""
    result = Page()
    rows = []
    for source in (it for it in files() if "prometheus::" in it):
        for found in re.finditer(r'"(ringrift_\w+)",', source):
            name, tokens = found[1], list(call_tokens(source[found.end() :]))
            text, *labels = (token[1:-1].replace("\\\n", "") for token in tokens if token.startswith('"'))
            histogram = any(token.startswith("Histogram") for token in tokens)
            kind = "histogram" if histogram else "counter" if name.endswith("_total") else "gauge"
            result.surface[f"metric {name}"] = Entry({kind}, set(labels))
            rows.append([code(name), kind, codes(labels), text])
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", scrape, re.MULTILINE):
        if [code(name), kind] not in (row[:2] for row in rows):
            raise SystemExit(f"the agent serves the {kind} {name}, which was not found in the sources")
    for title, controller in (("Agent", False), ("Controller", True)):
        result.add(f"## {title}")
        own = sorted(row for row in rows if ("_controller_" in row[0]) == controller)
        result.table(["Metric", "Type", "Labels", "Description"], own)
    return result


def evaluate(expression: str, constants: dict[str, str]) -> int:
    """The value of a constant made of products, quotients and shifts; a `Span` is in milliseconds."""
    if span := re.fullmatch(r"Span(::seconds)?\((.*)\)", expression):
        return evaluate(span[2], constants) * (1_000 if span[1] else 1)
    if quotient := re.fullmatch(r"(.*) / (\d+)", expression):
        return evaluate(quotient[1], constants) // int(quotient[2])
    product, _, shift = expression.removesuffix(".0").partition(" << ")
    factors = (evaluate(constants[it], constants) if it in constants else int(it) for it in product.split(" * "))
    return math.prod(factors) << int(shift or 0)


def quantity(value: int, units: dict[str, int]) -> str:
    unit = next(unit for unit, size in units.items() if value % size == 0)
    return f"{value // units[unit]:,} {unit.replace('days', 'day') if value == units[unit] else unit}"


def limits() -> Page:
    constants = CONSTANT.findall(file_with("pub const ITEMS_UNFINISHED_MAX:"))
    for name in OTHER_LIMITS:
        constants += [it for it in CONSTANT.findall(file_with(f"const {name}:")) if it[1] == name]
    expressions = {name: expression for _, name, _, expression in constants}
    tables: dict[str, list[list[str]]] = {"Counts": [], "Sizes": [], "Durations": []}
    for doc, name, kind, expression in constants:
        title = "Durations" if kind == "Span" else "Sizes" if "BYTES" in name else "Counts"
        units = {"Durations": TIME_UNITS, "Sizes": BYTE_UNITS, "Counts": {"": 1}}[title]
        tables[title].append([code(name), quantity(evaluate(expression, expressions), units), doc.replace("///", "")])
    result = Page()
    for title, rows in tables.items():
        result.add(f"## {title}")
        result.table(["Name", "Value", "Meaning and reason"], rows)
    return result
