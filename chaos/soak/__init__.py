"""chaos/run --soak: docs/develop/chaos.md."""
