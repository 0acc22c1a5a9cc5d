"""What the classes of this package share: the kit behind them, and the two ways to declare a method."""

import functools
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Concatenate, Self

from ipfs_kit import IPFSConfigurationError, IPFSError, Result, daemon, ipfs_kit, names, settings
from ipfs_kit._attached import Endpoint


class KitClient:
    """Uses a node through a kit. Nothing is started before the first call.

    :param metadata: The settings of :class:`ipfs_kit`. They may also be in ``resources``, or be keyword arguments.
    :param kit: An existing kit to use instead.
    """

    #: Settings of a local node that apply unless the caller gives others.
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
        self._given = given if given.get("api") else {**self._DEFAULTS, **given}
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

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _endpoint(self) -> Endpoint | None:
        """The API address, if the node is attached by one. The data directory then belongs to another node."""
        return Endpoint.take(dict(self._given)) if self._kit is None else self._kit._endpoint

    def _settings(self) -> settings.Settings:
        if self._kit is not None or self._endpoint() is not None:
            return self.kit.settings
        given = dict(self._given)
        file = given.pop("config", None)
        return settings.load(given, file)

    def _is_running(self) -> bool:
        if self._endpoint() is not None:
            # A node that does not answer may still be running, so that is an error.
            return bool(self.kit.ask("status"))
        return daemon.process_of(self._settings().folder) is not None

    def _stop(self) -> None:
        if self._endpoint() is not None:
            # Raises: a node cannot be stopped through its API.
            self.kit.stop()
        else:
            # `kit.stop()` would close a kit that the caller gave, and creating a kit would start the node.
            daemon.Daemon(self._settings()).stop()
        self.close()

    def _command(self, *arguments: str) -> list[str]:
        """Arguments that run a command of the binary on this node, which is started if necessary."""
        self.kit.ask("status")
        folder, endpoint = self.kit.settings.folder, self._endpoint()
        # Always explicit, because the binary would otherwise follow IPFS_KIT_API, which a kit ignores.
        given = endpoint.arguments() if endpoint else {"api": f"unix:{folder / 'api.sock'}"}
        if "api_token" in given:
            message = "this method runs the binary, which reads an API token only from a file"
            raise IPFSConfigurationError(message, "E_CONFIG", "use api_token_file instead of api_token")
        flags = [f"--{name.removeprefix('api_').replace('_', '-')}={value}" for name, value in given.items()]
        return ["--folder", str(folder), *arguments[:1], *flags, *arguments[1:]]


def result[Client: KitClient, **Parameters](
    method: Callable[Concatenate[Client, Parameters], Mapping[str, Any]],
) -> Callable[Concatenate[Client, Parameters], Result]:
    """Makes a method return a result dictionary, also if the node fails."""

    @functools.wraps(method)
    def run(self: Client, /, *args: Parameters.args, **arguments: Parameters.kwargs) -> Result:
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
