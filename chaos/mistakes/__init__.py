"""chaos/run --operator: operators' mistakes on real processes (docs/develop/chaos.md)."""
