"""Carries an exception from a node to the caller, with its type, attributes and causes.

A task's error holds 2 KB of text, so the pickle goes to the task's log. The error names its hash, which keeps the
caller from unpickling a line that the function merely printed.
"""

from __future__ import annotations

import base64
import builtins
import contextlib
import hashlib
import io
import pickle
import re
import sys
import textwrap
import traceback
import types
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Callable, NamedTuple

from .masking import NO_SECRETS, TaskSecrets
from .pickling import Definitions
from .problem import RingRiftError

SUMMARY_BYTES_MAX = 500
TRACEBACK_BYTES_MAX = 1_300
"""The cluster keeps 2,048 bytes of an error."""
PICKLE_BYTES_MAX = 64 * 1024
"""A larger attribute is replaced by the start of its text, to keep the log small."""
CAUSES_MAX = 16
GROUP: Any = getattr(builtins, "BaseExceptionGroup", ())
"""Python has groups since 3.11."""
LOG_PREFIX = "ringrift: pickled exception "
MARK = re.compile(r"\n\(exception ([0-9a-f]{32})\)")


class Link(NamedTuple):
    """An exception in a chain of causes. A group has a chain for each of its members."""

    error: BaseException
    members: list[list[Link]]


def report(error: BaseException, definitions: Definitions, secrets: TaskSecrets = NO_SECRETS) -> str:
    """Writes the traceback and the pickle to the log, and returns the task's error.

    A text is masked before it is cut, since the agent would not recognize a part of a secret.
    """
    chain = chain_of(error, set())
    pickled = base64.b64encode(zlib.compress(pickle.dumps(dump_chain(chain, definitions, secrets)))).decode()
    whole = text_of(chain, lambda link: f"{summary_of(link)}\n{steps_of(link)}")
    print(f"{secrets.mask_text(whole)}{LOG_PREFIX}{pickled}", file=sys.__stderr__)

    def short(link: BaseException) -> str:
        # The traceback of a group is mostly that of asyncio, and would leave no room for its members.
        return f"{short_summary_of(link, secrets)}\n{'' if isinstance(link, GROUP) else last_steps_of(link)}"

    text = cut(text_of(chain, short), SUMMARY_BYTES_MAX + TRACEBACK_BYTES_MAX).rstrip()
    return f"{text}\n(exception {fingerprint(pickled)})"


def mentions(error: BaseException, words: Iterable[str]) -> bool:
    """Whether the message of the exception, of a cause or of a member has one of these words."""
    text = text_of(chain_of(error, set()), summary_of)
    return any(word in text for word in words)


def chain_of(error: BaseException, seen: set[int]) -> list[Link]:
    """A chain ends at a cause that was `seen`: a member may have its own group as its context."""
    chain: list[Link] = []
    for link in causes(error):
        if chain and id(link) in seen:
            break
        seen.add(id(link))
        members = link.exceptions if isinstance(link, GROUP) else ()
        chain.append(Link(link, [chain_of(member, seen) for member in members]))
    return chain


def text_of(chain: list[Link], describe: Callable[[BaseException], str]) -> str:
    texts = []
    for error, members in chain:
        listed = [f"Member {number}: {text_of(member, describe)}" for number, member in enumerate(members, 1)]
        texts.append(describe(error) + textwrap.indent("".join(listed), "  "))
    return "Caused by ".join(texts)


def restore(text: str, log: Callable[[], str], definitions: Definitions) -> BaseException | None:
    """The exception behind a task's error; `None` for another failure, such as a timeout."""
    marks = MARK.findall(text)
    if not marks:
        return None
    with contextlib.suppress(RingRiftError):
        for pickled in re.findall(rf"{LOG_PREFIX}(\S+)", log()):
            if fingerprint(pickled) == marks[-1]:
                return load_chain(pickle.loads(zlib.decompress(base64.b64decode(pickled))), definitions)
    # The log went with its node. The text still has the type's name.
    name, _, message = text.partition("\n")[0].partition(": ")
    kinds = {kind for kind in subclasses(BaseException) if kind.__name__ == name}
    with contextlib.suppress(Exception):
        [kind] = [kind for kind in kinds if kind.__module__ == "builtins"] or kinds
        guessed: BaseException = assemble(kind, (message,), {})
        return guessed
    return None


def task_failure(text: str, original: BaseException | None) -> RingRiftError:
    """The error `TASKS_FAILED`, which is also an instance of the original's class where that is possible."""
    failure = RingRiftError("TASKS_FAILED", text)
    failure.original = failure.__cause__ = original
    # Other kinds would end the caller's program or loop.
    if not isinstance(original, Exception) or isinstance(original, (StopIteration, StopAsyncIteration)):
        return failure
    try:
        arguments, attributes = disassemble(original)
        both: RingRiftError = assemble(combined(type(original)), arguments, {**attributes, **vars(failure)})
        both.__cause__, both.__context__ = original.__cause__, original.__context__
        both.__suppress_context__ = original.__suppress_context__
    except Exception:
        return failure
    return both


def combined(kind: Any) -> type:
    def reduce(failure: RingRiftError) -> tuple[Any, ...]:
        return task_failure, (failure.text, failure.original)

    members = {"__module__": "ringrift", "__reduce__": reduce}
    return type(f"RingRiftError({kind.__name__})", (RingRiftError, kind), members)


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """The exception, and those that a traceback would show above it."""
    for _ in range(CAUSES_MAX):
        if error is not None:
            yield error
            error = error.__cause__ if error.__suppress_context__ else error.__context__


def forms_of(error: BaseException, definitions: Definitions, secrets: TaskSecrets = NO_SECRETS) -> list[bytes]:
    """Pickles of calls that make the exception, best first. The caller may lack a module that one of them needs."""

    def dumps(value: Any) -> bytes:
        with contextlib.suppress(Exception):
            return secrets.mask(b"".join(definitions.dump_result(value)))
        return b""

    def portable(value: Any) -> Any:
        if 0 < len(dumps(value)) <= PICKLE_BYTES_MAX:
            return value
        return cut(secrets.mask_text(str(value)), PICKLE_BYTES_MAX)

    if isinstance(error, GROUP):
        message = portable(error.message)
        attributes = {name: portable(value) for name, value in vars(error).items()}
        own = dumps((assemble_group, (type(error), message, attributes)))
        return [own, dumps((GROUP, (message,)))]
    forms = []
    with contextlib.suppress(Exception):
        arguments, attributes = disassemble(error)
        attributes = {name: portable(value) for name, value in attributes.items()}
        forms.append(dumps((assemble, (type(error), tuple(map(portable, arguments)), attributes))))
        if type(error).__reduce__ is not builtin_base(type(error)).__reduce__:
            forms.append(dumps(portable(error.__reduce__()[:2])))
    return [*forms, dumps((builtin_base(type(error)), (short_summary_of(error, secrets),)))]


def dump_chain(chain: list[Link], definitions: Definitions, secrets: TaskSecrets) -> list[tuple[Any, ...]]:
    """For each exception: its forms, whether its cause is explicit, and the chains of any members."""
    links = []
    for error, members in chain:
        dumped = [dump_chain(member, definitions, secrets) for member in members]
        links.append((forms_of(error, definitions, secrets), error.__suppress_context__, *dumped))
    return links


def load_chain(links: list[tuple[Any, ...]], definitions: Definitions) -> BaseException | None:
    error: BaseException | None = None
    for forms, is_explicit, *chains in reversed(links):
        members = [load_chain(chain, definitions) for chain in chains]
        cause, error = error, None
        for form in forms:
            with contextlib.suppress(Exception):
                make, arguments = definitions.load(io.BytesIO(form))
                error = make(*arguments, members) if members else make(*arguments)
                setattr(error, "__cause__" if is_explicit else "__context__", cause)
            if error is not None:
                break
    return error


def disassemble(error: BaseException) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """The arguments for the exception's built-in base class, and its attributes."""
    _, arguments, *state = builtin_base(type(error)).__reduce__(error)
    attributes = dict(state[0] or {}) if state else {}
    for kind in type(error).__mro__:
        for name, member in vars(kind).items() if "__slots__" in vars(kind) else ():
            if isinstance(member, types.MemberDescriptorType) and hasattr(error, name):
                attributes[name] = getattr(error, name)
    return arguments, {**attributes, "args": error.args}


def assemble(kind: type, arguments: tuple[Any, ...], attributes: dict[str, Any]) -> Any:
    """Avoids the class's own constructor, whose parameters often differ from `args`."""
    base = builtin_base(kind)
    error = base.__new__(kind, *arguments)
    base.__init__(error, *arguments)
    for name, value in attributes.items():
        base.__setattr__(error, name, value)
    return error


def assemble_group(kind: type, message: str, attributes: dict[str, Any], members: list[BaseException]) -> Any:
    return assemble(kind, (message, members), attributes)


def builtin_base(kind: type) -> Any:
    return next(base for base in kind.__mro__ if base.__module__ == "builtins")


def subclasses(kind: type[BaseException]) -> Iterator[type]:
    yield kind
    for child in kind.__subclasses__():
        yield from subclasses(child)


def summary_of(error: BaseException) -> str:
    with contextlib.suppress(Exception):
        return "\n".join([f"{type(error).__name__}: {error}", *getattr(error, "__notes__", ())])
    return type(error).__name__


def short_summary_of(error: BaseException, secrets: TaskSecrets) -> str:
    return cut(secrets.mask_text(summary_of(error)), SUMMARY_BYTES_MAX)


def steps_of(error: BaseException) -> str:
    """The traceback, without the runner's own frames."""
    steps = []
    for frame, line in traceback.walk_tb(error.__traceback__):
        if frame.f_globals.get("__package__") != __package__:
            # cloudpickle drops the file from a function's code, and keeps it in the function's variables.
            code = frame.f_code
            file = frame.f_globals.get("__file__") if code.co_filename == "<dynamic-code>" else None
            steps.append(traceback.FrameSummary(file or code.co_filename, line, code.co_name))
    return "".join(traceback.format_list(steps))


def last_steps_of(error: BaseException) -> str:
    steps = steps_of(error)
    return steps if len(steps) <= TRACEBACK_BYTES_MAX else "  ...\n" + steps[-TRACEBACK_BYTES_MAX:].partition("\n")[2]


def cut(text: str, size: int) -> str:
    return text[:size].encode(errors="backslashreplace")[:size].decode(errors="ignore")


def fingerprint(pickled: str) -> str:
    return hashlib.blake2b(pickled.encode(), digest_size=16).hexdigest()
