"""What the Python tests and benchmarks share. lib.sh puts this package on their path."""
