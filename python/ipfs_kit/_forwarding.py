"""Gives the generated methods of ``_operations.py`` their behaviour."""

import functools
import inspect
from collections.abc import Callable
from typing import Any, cast

from . import names


def forwarded[Method: Callable[..., Any]](declared: Method) -> Method:
    """Makes ``kit.name(...)`` run ``kit("name", ...)``.

    The node checks the keywords, and not the declared signature: an invalid request is a failed result, and a newer node
    may accept more. Defaults are not sent, and ``None`` omits an optional argument.
    """
    name = declared.__name__

    @functools.wraps(declared)
    def method(self: Any, /, *args: Any, **arguments: Any) -> Any:
        positional, optional = _parameters(declared)
        arguments = {key: value for key, value in arguments.items() if value is not None or key not in optional}
        if name in names.TABLE:
            return self(name, *args, **arguments)
        if len(args) > len(positional):
            raise TypeError(f"{name}() takes {len(positional)} positional arguments but {len(args)} were given")
        return self(name, **dict(zip(positional, args, strict=False)), **arguments)

    return cast(Method, method)


@functools.cache
def _parameters(declared: Callable[..., Any]) -> tuple[list[str], set[str]]:
    """The names of the positional parameters, and of those whose default is ``None``."""
    parameters = list(inspect.signature(declared).parameters.values())[1:]
    positional = [parameter.name for parameter in parameters if parameter.kind is parameter.POSITIONAL_OR_KEYWORD]
    return positional, {parameter.name for parameter in parameters if parameter.default is None}
