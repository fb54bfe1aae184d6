"""Keeps generated requests from waiting for up to a minute each."""

from contextlib import suppress

import schemathesis


@schemathesis.hook
def before_call(_context: object, case: schemathesis.Case, _options: object) -> None:
    for fields in (case.query, case.body):
        with suppress(KeyError, TypeError, ValueError, OverflowError):
            if 0 < float(fields["wait_seconds"]) <= 60:
                fields["wait_seconds"] = 0
