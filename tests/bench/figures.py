"""How the benchmark prints and compares the figures of its repeats."""
import statistics


def show_number(value):
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def measured(values):
    """None stands for a repeat that failed."""
    return [v for v in values if v is not None]


def show_dropped(kept, repeats):
    return f" ({len(kept)} of {len(repeats)})" if len(kept) < len(repeats) else ""


def spread(values, factor=1):
    kept = [v * factor for v in measured(values)]
    return " / ".join(show_number(v) for v in (min(kept), statistics.median(kept), max(kept))) + \
        show_dropped(kept, values)


def ratios(ours, theirs, more_is_better):
    """How many times better ours is, in each repeat that has two positive figures."""
    return [a / b if more_is_better else b / a for a, b in zip(ours, theirs)
            if (a or 0) > 0 and (b or 0) > 0]


def ratio(ours, theirs, more_is_better):
    """The median of ratios(); 0: not known."""
    return statistics.median(ratios(ours, theirs, more_is_better) or [0])


def show_ratio(ours, theirs, more_is_better):
    kept = ratios(ours, theirs, more_is_better)
    return f"{statistics.median(kept):.2f}{show_dropped(kept, ours)}" if kept else ""


def show_mark(mark, median, more_is_better):
    if mark is None:
        return ""
    met = median >= mark if more_is_better else median <= mark
    return f"{'>=' if more_is_better else '<='}{show_number(mark)} {'met' if met else 'MISSED'}"
