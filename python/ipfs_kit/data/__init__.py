"""Data sets and models by CID: a resumable loader for training, and a registry of versions.

See docs/guides/python-data.md. Importing this package imports neither torch, numpy nor pyarrow.
"""

from ._dataset import Dataset
from ._loader import DataLoader, TorchLoader
from ._registry import Collection, Entry, Registry

__all__ = ["Collection", "DataLoader", "Dataset", "Entry", "Registry", "TorchLoader"]
