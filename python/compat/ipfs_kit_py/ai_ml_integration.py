"""``from ipfs_kit_py.ai_ml_integration import DatasetManager, IPFSDataLoader, ModelRegistry``

They are built on :mod:`ipfs_kit.data`.
"""

import itertools
import os
from collections.abc import Iterator, Mapping
from typing import Any

from ipfs_kit import IPFSSimpleAPI, ipfs_kit, names
from ipfs_kit.components import Component
from ipfs_kit.data import Collection, DataLoader, Dataset, Registry, TorchLoader

from ._base import KitClient, result

__all__ = ["DatasetManager", "IPFSDataLoader", "ModelRegistry"]

Content = str | bytes | os.PathLike[str]
Client = ipfs_kit | IPFSSimpleAPI | KitClient | Component


class _WithClient(KitClient):
    """Takes a client as its first argument: a kit, ``kit.ipfs``, or any object of this package."""

    def __init__(self, ipfs_client: Client | None = None, **arguments: Any) -> None:
        if isinstance(ipfs_client, Component):
            arguments["kit"] = ipfs_client._kit
        elif ipfs_client is not None:
            arguments["kit"] = ipfs_client if isinstance(ipfs_client, ipfs_kit) else ipfs_client.kit
        super().__init__(**arguments)


class ModelRegistry(_WithClient):
    """Named versions of models, as files. Methods return result dictionaries; no ``version`` means the latest."""

    @property
    def _models(self) -> Collection:
        return Registry(self.kit).models

    @result
    def add_model(
        self,
        model: Content,
        model_name: str,
        version: str | None = None,
        framework: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        hidden: bool | None = None,
    ) -> dict[str, Any]:
        """Pins a saved model as a new version, by default the next integer. It is a path, bytes or a CID."""
        if not isinstance(model, (str, bytes, os.PathLike)):
            raise TypeError(f"save the {type(model).__name__} with its framework, and pass the path or the bytes")
        described = {**(metadata or {}), **({"framework": framework} if framework else {})}
        return self._models.add(model_name, model, version, metadata=described, hidden=hidden).to_dict()

    store_model = add_model

    @result
    def load_model(
        self, name: str, version: str | None = None, path: str | os.PathLike[str] | None = None
    ) -> dict[str, Any]:
        """Returns a model's file as ``data``, or writes its file or directory to ``path``. Nothing is unpickled."""
        entry = self._models.get(name, version)
        content = names.cat(self.kit, entry.cid) if path is None else names.get(self.kit, entry.cid, path)
        return {**content, **entry.to_dict()}

    @result
    def list_models(self) -> dict[str, Any]:
        """``models`` has the entries by name and then by version."""
        return _listed(self._models)

    def get_model_cid(self, name: str, version: str | None = None) -> str:
        """Raises ``IPFSContentNotFoundError`` if there is no such model."""
        return self._models.get(name, version).cid

    @result
    def delete_model(self, name: str, version: str) -> dict[str, Any]:
        """Removes one version and its pins."""
        return self._models.remove(name, version).to_dict()


class DatasetManager(_WithClient):
    """Named versions of data sets. Methods return result dictionaries; no ``version`` means the latest."""

    @property
    def _datasets(self) -> Collection:
        return Registry(self.kit).datasets

    @result
    def add_dataset(
        self,
        dataset_path: Content,
        dataset_name: str,
        version: str | None = None,
        format: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        hidden: bool | None = None,
    ) -> dict[str, Any]:
        """Pins a path, bytes or a CID as a new version. With a ``format`` of the loader, its samples are indexed."""
        entry = self._datasets.add(dataset_name, dataset_path, version, metadata=metadata, format=format, hidden=hidden)
        return entry.to_dict()

    store_dataset = add_dataset

    @result
    def load_dataset(self, name: str, version: str | None = None) -> dict[str, Any]:
        """Opens a data set as ``dataset``, a sequence of samples that :class:`IPFSDataLoader` also accepts."""
        entry = self._datasets.get(name, version)
        return {**entry.to_dict(), "dataset": entry.dataset()}

    @result
    def list_datasets(self) -> dict[str, Any]:
        """``datasets`` has the entries by name and then by version."""
        return _listed(self._datasets)

    def get_dataset_cid(self, name: str, version: str | None = None) -> str:
        """Raises ``IPFSContentNotFoundError`` if there is no such data set."""
        return self._datasets.get(name, version).cid

    @result
    def delete_dataset(self, name: str, version: str) -> dict[str, Any]:
        """Removes one version and its pins."""
        return self._datasets.remove(name, version).to_dict()


class IPFSDataLoader(_WithClient):
    """Yields batches as lists of samples. Each iteration is the next epoch, and a failed read is raised.

    :param prefetch: Ignored. Prefetching is limited in bytes, by the option ``prefetch_bytes`` of ``load_dataset``.
    """

    def __init__(
        self,
        ipfs_client: Client | None = None,
        batch_size: int = 32,
        shuffle: bool = True,
        prefetch: int | None = None,
        **arguments: Any,
    ) -> None:
        super().__init__(ipfs_client, **arguments)
        self.batch_size, self.shuffle = batch_size, shuffle
        self._epochs: _Epochs | None = None

    @result
    def load_dataset(self, /, dataset_cid: str | Dataset, **options: Any) -> dict[str, Any]:
        """Selects the data set. The options are those of :class:`ipfs_kit.data.DataLoader`, such as ``seed``."""
        # After a failure, iterating must not return the previous data set.
        self.clear()
        if not isinstance(dataset_cid, Dataset):
            options["kit"] = self.kit
        loader = DataLoader(dataset_cid, self.batch_size, shuffle=self.shuffle, **options)
        self._epochs = _Epochs(loader, loader, itertools.count())
        return {"cid": loader.dataset.cid, "format": loader.dataset.format, "total_samples": len(loader.dataset)}

    def to_pytorch(self, num_workers: int = 0, **options: Any) -> _Epochs:
        """Batches as tensors, from PyTorch's worker processes. Options go to ``torch.utils.data.DataLoader``."""
        epochs = self._loaded()
        return _Epochs(epochs.loader, epochs.loader.to_pytorch(num_workers, **options), epochs.iterations)

    def to_pytorch_dataset(self) -> Dataset:
        """The samples as a map-style data set."""
        return self._loaded().loader.dataset

    def clear(self) -> None:
        """Forgets the data set."""
        self._epochs = None

    def __iter__(self) -> Iterator[Any]:
        return iter(self._loaded())

    def __len__(self) -> int:
        return len(self._loaded())

    def _loaded(self) -> _Epochs:
        if self._epochs is None:
            raise RuntimeError("no data set is loaded; call load_dataset() and check its result")
        return self._epochs


class _Epochs:
    """Advances the epoch on each iteration after the first, because callers of this package do not set it."""

    def __init__(self, loader: DataLoader, batches: DataLoader | TorchLoader, iterations: Iterator[int]) -> None:
        self.loader, self._batches = loader, batches
        #: Shared by all views of a loader, because a program may call `to_pytorch` in every epoch.
        self.iterations = iterations

    def __iter__(self) -> Iterator[Any]:
        if next(self.iterations) > 0:
            self.loader.set_epoch(self.loader.epoch + 1)
        return iter(self._batches)

    def __len__(self) -> int:
        return len(self._batches)


def _listed(collection: Collection) -> dict[str, Any]:
    entries: dict[str, dict[str, Any]] = {}
    for entry in collection.list():
        entries.setdefault(entry.name, {})[entry.version] = entry.to_dict()
    return {collection.kind: entries, "count": len(entries)}
