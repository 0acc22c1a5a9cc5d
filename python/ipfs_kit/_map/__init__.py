"""The implementation of ``kit.map``; see docs/guides/python-map.md.

``bundle`` packs a function for the workers, ``job`` calls it there, and ``task`` submits and follows the fan-out.
"""
