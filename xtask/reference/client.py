"""The public names of the Python client, by inspection."""

import ast
import importlib
import inspect
import re
from collections.abc import Callable, Iterator

from .page import Page, code
from .surface import Entry

#: Special methods that callers use through syntax, such as `with` and `for`.
PROTOCOLS = re.compile(r"__(a?enter|a?exit|a?iter|a?next|await|call|getitem|len)__")
#: A longer signature gets a line for each parameter, so that it needs no scrolling.
SIGNATURE_CHARS_MAX = 100


def union(node: ast.expr) -> set[str]:
    """The members of an annotation, whichever way it is spelled."""
    match node:
        case ast.BinOp(left, ast.BitOr(), right):
            return union(left) | union(right)
        case ast.Subscript(ast.Name("Optional"), inner):
            return union(inner) | {"None"}
        case ast.Subscript(ast.Name("Union" | "Literal"), ast.Tuple(members)):
            return {name for member in members for name in union(member)}
        case ast.Subscript(container, inner):
            arguments = inner.elts if isinstance(inner, ast.Tuple) else [inner]
            name = re.sub(r"^(Dict|List|Set|Tuple)$", lambda it: it[0].lower(), ast.unparse(container))
            return {f"{name}[{', '.join('|'.join(sorted(union(it))) for it in arguments)}]"}
    return {ast.unparse(node)}


def types(annotation: object) -> set[str]:
    return union(ast.parse(annotation, mode="eval").body) if isinstance(annotation, str) else {"Any"}


def spelled(names: set[str]) -> str:
    return " | ".join(sorted(names, key=lambda name: (name == "None", name)))


def add_function(result: Page, name: str, function: Callable[..., object]) -> None:
    signature = inspect.signature(function)
    shown: list[str] = []
    for position, parameter in enumerate((it for it in signature.parameters.values() if it.name != "self"), 1):
        stars = {"VAR_POSITIONAL": "*", "VAR_KEYWORD": "**"}.get(parameter.kind.name, "")
        default = "" if parameter.default is parameter.empty else f" = {parameter.default!r}"
        entry = Entry(types(parameter.annotation), required=not (stars or default))
        if parameter.kind <= parameter.POSITIONAL_OR_KEYWORD:
            entry.traits.add(f"position {position}")
        elif not stars and not any(it.startswith("*") for it in shown):
            shown.append("*")
        result.surface[f"python {name} {stars or parameter.name}"] = entry
        shown.append(f"{stars}{parameter.name}: {spelled(entry.types)}{default}")

    kind = "class" if inspect.isclass(function) else "async def" if inspect.iscoroutinefunction(function) else "def"
    result.surface[f"python {name}"] = Entry({kind})
    if hasattr(function, "__wrapped__"):
        # Its docstring and return annotation describe the blocking method.
        result.add(f"- `await {name}(...)`")
        return
    returns = ""
    if kind != "class":
        entry = result.surface[f"python {name} return"] = Entry(types(signature.return_annotation))
        returns = f" -> {spelled(entry.types)}"
    line = f"{kind} {name}({', '.join(shown)}){returns}"
    if len(line) > SIGNATURE_CHARS_MAX:
        line = "\n".join([f"{kind} {name}(", *(f"    {it}," for it in shown), f"){returns}"])
    result.add(f"{'###' if '.' in name else '##'} {name}", f"```py\n{line}\n```", inspect.getdoc(function) or "")


def attributes(cls: type) -> Iterator[tuple[str, set[str]]]:
    """Public attributes. Those that `__init__` sets appear only in the source, and have no declared type."""
    source = inspect.getsource(cls)
    yield from ((name, set()) for name in re.findall(r"\bself\.([a-z]\w*)(?::.+)? = ", source))
    for node in ast.iter_child_nodes(ast.parse(source).body[0]):
        match node:
            case ast.AnnAssign(ast.Name(name), annotation) if not name.startswith("_"):
                yield name, union(annotation)
            case ast.FunctionDef(name, decorator_list=[ast.Name("property")], returns=ast.expr() as annotation):
                yield name, union(annotation)


def add_class(result: Page, name: str, cls: type) -> None:
    bases = [base for base in reversed(cls.__mro__) if base.__module__.startswith("ringrift.")]
    members = {key: value for base in bases for key, value in vars(base).items() if inspect.isfunction(value)}
    # Users create these themselves; the constructors of the other classes take internal objects.
    if name.endswith(("Client", "Error", "Training")):
        add_function(result, name, cls)
    else:
        result.surface[f"python {name}"] = Entry({"class"})
        result.add(f"## {name}", inspect.getdoc(cls) or "")
    own = {key: names for base in bases for key, names in attributes(base)}
    result.surface.update({f"python {name}.{key}": Entry({"attribute", *names}) for key, names in own.items()})
    result.table(["Attribute", "Type"], [[code(key), code(spelled(names))] for key, names in own.items()])
    for key, method in members.items():
        if PROTOCOLS.fullmatch(key):
            result.surface[f"python {name}.{key}"] = Entry({"def"})
        elif not key.startswith("_"):
            add_function(result, f"{name}.{key}", method)


def page() -> Page:
    result = Page()
    package = importlib.import_module("ringrift")
    for name in sorted(package.__all__, key=lambda name: (name != "Client", name.startswith(("Async", "P2P")), name)):
        value = getattr(package, name)
        if inspect.isclass(value):
            add_class(result, name, value)
        else:
            add_function(result, name, value)
    return result
