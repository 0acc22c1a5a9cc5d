"""Epochs over a data set: the shares of ranks and workers, batches, saved state, and the link to PyTorch."""

import importlib
import inspect
import itertools
import operator
import os
import sys
import warnings
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import Any

from . import _order
from ._dataset import PREFETCH_BYTES, SHUFFLE_BYTES, Dataset
from ._plan import execute
from ._reader import THREADS, Reader

#: Covers the fields of ``state_dict`` and the order that they refer to.
STATE_VERSION = 1


class DataLoader:
    """Iterates over one epoch of a data set. It works as a PyTorch ``IterableDataset``.

    The global order depends only on the data set, ``seed``, the epoch, ``shuffle`` and ``shuffle_bytes``. Ranks take
    its samples in turn, and a rank's workers take its batches in turn.

    :param dataset: A :class:`Dataset`, or its source.
    :param batch_size: Samples per batch of one rank. With ``None``, single samples are yielded.
    :param drop_last: Omits the end of the epoch that does not make a full batch for every rank.
    :param transform: Applied to each sample, in the thread that iterates.
    :param collate: Applied to each batch, which is a list.
    :param rank: With ``world_size``. Default: from ``torch.distributed``, or the variables ``RANK`` and ``WORLD_SIZE``.
    :param worker: With ``num_workers``, for processes that you start yourself. PyTorch's workers are detected.
    :param shuffle_bytes: The amount of data whose samples are mixed with each other.
    :param prefetch_bytes: The limit of data that one iterator holds or has requested.
    :param threads: Concurrent reads.
    :param options: Passed to :class:`Dataset` with the source.
    """

    def __init__(
        self,
        dataset: Dataset | str,
        batch_size: int | None = None,
        *,
        shuffle: bool = True,
        seed: int = 0,
        drop_last: bool = False,
        transform: Callable[[Any], Any] | None = None,
        collate: Callable[[list[Any]], Any] | None = None,
        rank: int | None = None,
        world_size: int | None = None,
        worker: int | None = None,
        num_workers: int | None = None,
        shuffle_bytes: int = SHUFFLE_BYTES,
        prefetch_bytes: int = PREFETCH_BYTES,
        threads: int = THREADS,
        **options: Any,
    ) -> None:
        if isinstance(dataset, Dataset) and options:
            raise TypeError(f"unexpected arguments with a Dataset: {', '.join(options)}")
        if collate is not None and batch_size is None:
            raise ValueError("collate needs a batch_size")
        self.batch_size = None if batch_size is None else _at_least(1, "batch_size", batch_size)
        self.shuffle, self.seed, self.drop_last = bool(shuffle), operator.index(seed), drop_last
        self.transform, self.collate = transform, collate
        self._given_rank = _share("rank", rank, "world_size", world_size)
        #: What was detected where this loader was created or pickled; a spawned worker cannot detect it.
        self._known_rank, self._is_prepared = self._given_rank or _detect_rank((0, 1)), False
        self._worker = _share("worker", worker, "num_workers", num_workers)
        self.shuffle_bytes = _at_least(1, "shuffle_bytes", shuffle_bytes)
        self.prefetch_bytes = _at_least(1, "prefetch_bytes", prefetch_bytes)
        self.threads = _at_least(1, "threads", threads)
        self.dataset = dataset if isinstance(dataset, Dataset) else Dataset(dataset, **options)
        self._chunks = _order.chunks(self.dataset._index.shards, self.shuffle_bytes)
        self._epoch = 0
        #: The position in the global order at which the next iteration starts.
        self._start = 0
        #: The progress of the latest iteration; ``None`` if there was none since the epoch or the state was set.
        self._progress: _Progress | None = None
        self._iterated_in: int | None = None
        _register_with_torch()

    @property
    def rank(self) -> int:
        """Unless it was given, it is detected on each use, because a trainer may start its processes later."""
        return self._current_rank()[0]

    @rank.setter
    def rank(self, rank: int) -> None:
        self._given_rank = rank, self.world_size

    @property
    def world_size(self) -> int:
        """The number of ranks among which this loader divides the samples."""
        return self._current_rank()[1]

    @world_size.setter
    def world_size(self, world_size: int) -> None:
        self._given_rank = self.rank, world_size

    @property
    def sampler(self) -> DataLoader:
        """This loader. Lightning calls ``sampler.set_epoch``."""
        return self

    @property
    def epoch(self) -> int:
        """Changed only by :meth:`set_epoch` and :meth:`load_state_dict`."""
        return self._epoch

    def set_epoch(self, epoch: int) -> None:
        """Selects the order of the next iteration. A loaded position is kept if it is in this epoch."""
        if _at_least(0, "epoch", epoch) != self._epoch:
            self._epoch, self._start, self._progress = operator.index(epoch), 0, None
        self._iterated_in = None

    def order(self) -> Iterator[int]:
        """The sample numbers of the whole epoch, for all ranks. It reads no data."""
        return itertools.chain.from_iterable(samples for _, samples in self._windows(0))

    def state_dict(self) -> dict[str, Any]:
        """The position after the last batch that was yielded, as a small dictionary that JSON can store.

        It assumes that all ranks have taken equally many batches, and is then the same on each.
        """
        worker, workers = self._current_worker()
        position = self._start + worker * self._step if self._progress is None else self._progress.position
        return {
            "version": STATE_VERSION,
            **self._identity(),
            "epoch": self._epoch,
            "position": min(position, len(self.dataset)),
            "worker": None if workers == 1 else [worker, workers, self._step],
        }

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """Makes the next iteration continue from a state. The numbers of ranks and the batch size may differ.

        Raises ``ValueError`` for the state of another data set or order.
        """
        if state.get("version") != STATE_VERSION:
            raise ValueError(f"the state has version {state.get('version')!r}; this package reads {STATE_VERSION}")
        worker, workers = self._current_worker()
        expected = self._identity()
        if state.get("worker") is not None:
            expected["worker"] = [worker, workers, self._step]
        for key, value in expected.items():
            if state.get(key) != value:
                raise ValueError(f"the state has {key}={state.get(key)!r}, but this loader has {value!r}")
        epoch, position = _at_least(0, "epoch", state.get("epoch")), _at_least(0, "position", state.get("position"))
        if position > len(self.dataset):
            raise ValueError(f"the state's position {position} is beyond the data set")
        # A worker's state has the position of its own next batch.
        start = position - worker * self._step if "worker" in expected else position
        self._epoch, self._start, self._progress, self._iterated_in = epoch, start, None, None

    def to_pytorch(self, num_workers: int = 0, **options: Any) -> TorchLoader:
        """Runs this loader in PyTorch's worker processes, and keeps :meth:`state_dict` exact in this process.

        :param options: Passed to ``torch.utils.data.DataLoader``, such as ``pin_memory``.
        """
        return TorchLoader(self, num_workers, options)

    def __len__(self) -> int:
        """The batches, or single samples, that this rank gets in a whole epoch."""
        return len(range(self.rank, self._end(0), self._step))

    def __iter__(self) -> Iterator[Any]:
        if self.shuffle and self._iterated_in == os.getpid() and _torch_worker() is not None:
            warnings.warn("set_epoch does not reach persistent workers, so this epoch repeats the order", stacklevel=2)
        if self.world_size > 1 and (self._is_prepared or _is_called_by_accelerate()):
            warnings.warn("Accelerate divides this rank's samples again; omit rank and world_size", stacklevel=2)
        return _Iterator(self, self._begin)

    def _begin(self) -> tuple[Iterator[Any], _Progress]:
        self._iterated_in = os.getpid()
        worker, workers = self._current_worker()
        start, self._start = self._start, 0
        self._progress = _Progress(start + worker * self._step, workers * self._step)
        return self._batches(self._shares(start, worker, workers)), self._progress

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_known_rank": self._current_rank(), "_is_prepared": _is_called_by_accelerate()}

    def __repr__(self) -> str:
        return f"<DataLoader of {self.dataset.cid}: epoch {self._epoch}, rank {self.rank} of {self.world_size}>"

    @property
    def _step(self) -> int:
        """The samples in one batch of every rank."""
        return (self.batch_size or 1) * self.world_size

    def _end(self, start: int) -> int:
        return len(self.dataset) - ((len(self.dataset) - start) % self._step if self.drop_last else 0)

    def _current_rank(self) -> tuple[int, int]:
        if self._given_rank is not None:
            return self._given_rank
        return (0, 1) if self._is_prepared or _is_called_by_accelerate() else _detect_rank(self._known_rank)

    def _current_worker(self) -> tuple[int, int]:
        return self._worker or _torch_worker() or (0, 1)

    def _identity(self) -> dict[str, Any]:
        dataset = self.dataset
        return {
            "dataset": dataset.cid,
            "format": dataset.format,
            "pattern": dataset.pattern,
            "samples": len(dataset),
            "seed": self.seed,
            "shuffle": self.shuffle,
            "shuffle_bytes": self.shuffle_bytes,
        }

    def _windows(self, start: int) -> Iterator[tuple[int, list[int]]]:
        key = f"{self.seed}/{self._epoch}" if self.shuffle else None
        return _order.windows(self._chunks, self.shuffle_bytes, key, start)

    def _shares(self, start: int, worker: int, workers: int) -> Iterator[list[int]]:
        """This worker's samples of each window."""
        end, step = self._end(start), self._step
        rank, world_size = self._current_rank()

        def share(first: int, samples: list[int]) -> list[int]:
            low = max(first, start)
            low += (start + rank - low) % world_size
            positions = range(low, min(first + len(samples), end), world_size)
            return [samples[at - first] for at in positions if (at - start) // step % workers == worker]

        return itertools.starmap(share, self._windows(start))

    def _batches(self, shares: Iterator[list[int]]) -> Generator[Any]:
        dataset = self.dataset
        # Half of the budget each, so that one plan loads while another is consumed.
        plans = (plan for share in shares if share for plan in dataset._planner.plans(share, self.prefetch_bytes // 2))
        with Reader(dataset.kit, dataset.timeout, self.threads) as reader:
            batch = []
            # A plain loop: `map` and `islice` would take a StopIteration from `transform` for the end of the epoch.
            for sample in execute(reader, plans, self.prefetch_bytes):
                batch.append(sample if self.transform is None else self.transform(sample))
                if len(batch) == (self.batch_size or 1):
                    yield self._collated(batch)
                    batch = []
            if batch:
                yield self._collated(batch)

    def _collated(self, batch: list[Any]) -> Any:
        if self.batch_size is None:
            return batch[0]
        return batch if self.collate is None else self.collate(batch)


class TorchLoader:
    """The result of :meth:`DataLoader.to_pytorch`. It shares the epoch and the state of that loader."""

    def __init__(self, loader: DataLoader, num_workers: int, options: dict[str, Any]) -> None:
        data = importlib.import_module("torch.utils.data")
        if options.get("persistent_workers") or not options.get("in_order", True) or loader._worker is not None:
            raise ValueError("persistent_workers, in_order=False and an explicit worker would make the state inexact")
        _register_with_torch()
        if loader.batch_size is not None and loader.collate is None:
            options = {"collate_fn": data.default_collate, **options}
        self._loader = loader
        #: Lightning calls ``sampler.set_epoch``.
        self.sampler = loader
        self._torch = data.DataLoader(loader, batch_size=None, num_workers=num_workers, **options)

    def state_dict(self) -> dict[str, Any]:
        """See :meth:`DataLoader.state_dict`. Lightning stores it in its checkpoints."""
        return self._loader.state_dict()

    def load_state_dict(self, state: Mapping[str, Any]) -> None:
        """See :meth:`DataLoader.load_state_dict`."""
        self._loader.load_state_dict(state)

    def __len__(self) -> int:
        return len(self._loader)

    def __iter__(self) -> Iterator[Any]:
        return _Iterator(self._loader, self._begin)

    def _begin(self) -> tuple[Iterator[Any], _Progress]:
        loader = self._loader
        progress = _Progress(loader._start, loader._step)
        # The workers copy the loader here, with its start.
        batches = iter(self._torch)
        loader._start, loader._progress = 0, progress
        return (batch for batch in batches), progress


class _Progress:
    """The position in the global order of an iterator's next batch."""

    def __init__(self, position: int, stride: int) -> None:
        self.position, self.stride = position, stride


class _Iterator:
    """Counts batches. After a failure it keeps raising, where a generator would signal the end of the epoch."""

    def __init__(self, loader: DataLoader, begin: Callable[[], tuple[Iterator[Any], _Progress]]) -> None:
        self._loader, self._begin, self._is_started = loader, begin, False
        self._batches, self._progress = begin()
        self._failure: str | None = None

    def __iter__(self) -> _Iterator:
        return self

    def __next__(self) -> Any:
        if self._failure is not None:
            raise RuntimeError(f"this iteration has failed with {self._failure}; resume from state_dict()")
        try:
            # When Lightning resumes, it creates the iterator before it sets the epoch.
            if not self._is_started and self._loader._progress is None:
                self._batches, self._progress = self._begin()
            self._is_started = True
            batch = next(self._batches)
        except StopIteration:
            raise
        except BaseException as error:
            self._failure = repr(error)
            raise
        self._progress.position += self._progress.stride
        return batch


def _at_least(minimum: int, name: str, value: Any) -> int:
    if not hasattr(value, "__index__") or operator.index(value) < minimum:
        raise ValueError(f"{name} must be an integer of at least {minimum}, not {value!r}")
    return operator.index(value)


def _share(name: str, number: int | None, count_name: str, count: int | None) -> tuple[int, int] | None:
    if number is None and count is None:
        return None
    number, count = _at_least(0, name, number), _at_least(1, count_name, count)
    if number >= count:
        raise ValueError(f"{name} must be less than {count_name}")
    return number, count


def _is_called_by_accelerate() -> bool:
    """A loader from ``Accelerator.prepare`` divides any iterable data set among the ranks, and does not tell it so."""
    frame = inspect.currentframe() if "accelerate.data_loader" in sys.modules else None
    while frame is not None:
        caller = frame.f_locals.get("self") if frame.f_globals.get("__name__") == "accelerate.data_loader" else None
        if type(caller).__name__ in ("DataLoaderDispatcher", "DataLoaderShard", "IterableDatasetShard"):
            return True
        frame = frame.f_back
    return False


def _detect_rank(known: tuple[int, int]) -> tuple[int, int]:
    distributed = sys.modules.get("torch.distributed")
    if distributed is not None and distributed.is_available() and distributed.is_initialized():
        return distributed.get_rank(), distributed.get_world_size()
    if known[1] > 1 or "RANK" not in os.environ or "WORLD_SIZE" not in os.environ:
        return known
    return _share("RANK", int(os.environ["RANK"]), "WORLD_SIZE", int(os.environ["WORLD_SIZE"])) or (0, 1)


def _torch_worker() -> tuple[int, int] | None:
    data = sys.modules.get("torch.utils.data")
    info = data and data.get_worker_info()
    return (info.id, info.num_workers) if info else None


def _register_with_torch() -> None:
    """PyTorch tells iterable from map-style data sets with ``isinstance``, which accepts a virtual subclass."""
    if (data := sys.modules.get("torch.utils.data")) is not None:
        data.IterableDataset.register(DataLoader)
