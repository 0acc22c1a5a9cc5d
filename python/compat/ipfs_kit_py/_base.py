"""What the classes of this package share: the kit behind them, and the two ways to declare a method."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Concatenate, ParamSpec, TypeVar

from ipfs_kit import IPFSError, Result, daemon, ipfs_kit, names, settings

Parameters = ParamSpec("Parameters")
Self = TypeVar("Self", bound="KitClient")


class KitClient:
    """Uses a node through a kit. Nothing is started before the first call.

    :param metadata: The settings of :class:`ipfs_kit`. They may also be in ``resources``, or be keyword arguments.
    :param kit: An existing kit to use instead.
    """

    #: Settings that apply unless the caller gives others.
    _DEFAULTS: ClassVar[Mapping[str, Any]] = {}

    def __init__(
        self,
        resources: Mapping[str, Any] | None = None,
        metadata: Mapping[str, Any] | None = None,
        *,
        kit: ipfs_kit | None = None,
        **arguments: Any,
    ) -> None:
        given = settings.merge(settings.merge(resources or {}, metadata or {}), arguments)
        if kit is not None and given:
            raise TypeError(f"give either a kit or settings, not both: {', '.join(sorted(given))}")
        self._given = {**self._DEFAULTS, **given}
        self._kit = kit
        self._owns_kit = kit is None

    @property
    def kit(self) -> ipfs_kit:
        """The kit behind this object, which offers every operation of the node."""
        if self._kit is None:
            self._kit = ipfs_kit(**self._given)
        return self._kit

    def close(self) -> None:
        """Stops using the node. A kit that the caller gave stays open."""
        if self._owns_kit and self._kit is not None:
            self._kit.close()
            self._kit = None

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _settings(self) -> settings.Settings:
        if self._kit is not None:
            return self._kit.settings
        return settings.load(
            {key: self._given[key] for key in self._given.keys() - {"config"}}, self._given.get("config")
        )

    def _is_running(self) -> bool:
        return daemon.process_of(self._settings().folder) is not None

    def _stop(self) -> None:
        # Not `kit.stop()`, which would close a kit that the caller gave, and needs a running node to create one.
        daemon.Daemon(self._settings()).stop()
        self.close()

    def _command(self, *arguments: str) -> list[str]:
        """Arguments that run a command of the binary on this node."""
        # Starts the node if it is not running.
        self.kit.ask("status")
        folder = self.kit.settings.folder
        return ["--folder", str(folder), *arguments]


def result(
    method: Callable[Concatenate[Self, Parameters], Mapping[str, Any]],
) -> Callable[Concatenate[Self, Parameters], Result]:
    """Makes a method return a result dictionary, also if the node fails."""

    @functools.wraps(method)
    def run(self: Self, /, *args: Parameters.args, **arguments: Parameters.kwargs) -> Result:
        outcome = Result.begun(method.__name__, None)
        try:
            return outcome.succeeded(dict(method(self, *args, **arguments)))
        except IPFSError as error:
            return outcome.failed(error)

    return run


def forward(name: str) -> Callable[..., Result]:
    """A method that is the kit's method ``name``, with its signature, docstring and refusals."""

    @functools.wraps(names.TABLE[name].run)
    def run(self: KitClient, /, *args: Any, **arguments: Any) -> Result:
        try:
            return self.kit(name, *args, **arguments)
        except IPFSError as error:
            # The kit could not be created.
            return Result.begun(name, arguments.get("correlation_id")).failed(error)

    return run
